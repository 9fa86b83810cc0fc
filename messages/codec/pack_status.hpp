// The body of a status reply.
#pragma once

#include "messages/codec/pack.hpp"
#include "messages/codec/unpack.hpp"
#include "messages/status.hpp"

namespace dkv::rpc {

void pack_status(Packer& out, const NodeStatus& status);
NodeStatus read_status(Unpacker& in);

}  // namespace dkv::rpc
