// The encoding of a user, shared by the topology and by control requests.
#pragma once

#include "messages/codec/pack.hpp"
#include "messages/codec/unpack.hpp"
#include "messages/user.hpp"

namespace dkv {

/// The most tokens that unpack_user() reads.
inline constexpr std::size_t kMaxUserTokens = 6 + 3 * kMaxGrants;

void pack_user(Packer& out, const User& user);
/// Checks sizes only.
User unpack_user(Unpacker& in);

}  // namespace dkv
