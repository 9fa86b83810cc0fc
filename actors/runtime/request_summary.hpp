// What the slow-request log needs of a request whose bytes are gone when its reply leaves. It takes no
// allocation.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "messages/admin/slow.hpp"
#include "messages/rpc.hpp"

namespace dkv {

struct RequestSummary {
  RequestSummary() = default;
  explicit RequestSummary(const rpc::Request& request)
      : operations(static_cast<std::uint32_t>(request.operations.size())) {
    for (const Operation& operation : request.operations)
      bytes += static_cast<std::uint32_t>(operation.key.size() + operation.value.size());
    if (operations != 0)
      key_size = static_cast<std::uint8_t>(request.operations.front().key.copy(key.data(), key.size()));
  }

  std::string_view first_key() const { return {key.data(), key_size}; }

  std::uint32_t operations = 0;
  std::uint32_t bytes = 0;  // of keys and values
  ShardId shard{};          // set by the router: the one that answered last
  std::uint8_t key_size = 0;
  std::array<char, kMaxSlowKeyBytes> key{};
};

}  // namespace dkv
