// The parts of the rpc codec that the stream's messages share with ZeroMQ's. rpc.cpp defines them.
#pragma once

#include "messages/codec/pack.hpp"
#include "messages/codec/unpack.hpp"
#include "messages/rpc.hpp"

namespace dkv::rpc {

/// Reads what follows the `number` of a request for operations. `request` is new, but for its id.
void read_operations_body(Unpacker& in, bool has_session, Request& request);
/// What encode() returns.
void pack_reply(Packer& out, const Reply& reply);

}  // namespace dkv::rpc
