// What is asked of a key and what is answered, as msgpack, in whatever message they stand. See
// messages/README.md.
#pragma once

#include <memory>

#include "messages/codec/pack.hpp"
#include "messages/codec/unpack.hpp"
#include "messages/operation.hpp"

namespace dkv {

/// The most tokens that an operation unpacks to: an increment with a condition, a TTL and bounds.
inline constexpr std::size_t kMaxOperationTokens = 17;

void pack_operation(Packer& out, const Operation& operation);
/// Fills a new `operation` with views into what is read. Its limits are checked by those who answer it.
void read_operation(Unpacker& in, Operation& operation);

void pack_result(Packer& out, const OperationResult& result);
/// Fills a new `result`. The bytes do not say what was asked.
void read_result(Unpacker& in, OpCode asked, OperationResult& result);

void pack_moved(Packer& out, const std::shared_ptr<const Moved>& to);
/// Behind its code.
std::shared_ptr<const Moved> read_moved(Unpacker& in);

}  // namespace dkv
