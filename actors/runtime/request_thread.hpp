// The threads that serve requests, numbered from 0. Each has a router and some of the node's members.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "actors/runtime/address.hpp"

namespace dkv {

inline constexpr std::size_t kMaxRequestThreads = 64;
/// Request thread 0. It also has the ZeroMQ sockets, and the actors that exist once in a node.
inline constexpr const char* kMainThread = "main";

/// For PlacedActor::thread.
inline std::string request_thread_name(std::size_t thread) {
  return thread == 0 ? kMainThread : "requests-" + std::to_string(thread);
}

inline Address router_address(NodeId node, std::size_t thread) {
  return {node, Role::router, ShardId{static_cast<std::uint32_t>(thread)}};
}

}  // namespace dkv
