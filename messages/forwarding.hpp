// What the id of a request that a node forwards says about its order. See README.md.
#pragma once

#include <cstdint>

#include "messages/rpc.hpp"

namespace dkv::rpc {

/// A node forwards the requests of unrelated clients over one connection, so they need no order. Only the
/// parts of a batch that did not fit into one request do, and those have odd ids.
constexpr bool needs_no_order(std::uint64_t request_id) {
  return is_node_request_id(request_id) && request_id % 2 == 0;
}

}  // namespace dkv::rpc
