// The payload of peer::QuotaReport. It is encoded apart from the message, because it may have far more tokens
// than a peer message.
//
//   sums  = [[shard, epoch, slots_hash, [(sum mark*)*]]*]
//   sum   = [prefix_hash, counted:bool, bytes, keys, evictable_bytes, owed_bytes, next_victim_ms]
//   mark  = [0, false, bytes, 0, 0, 0, at_ms]
//
// A mark has the form of a sum for an unknown quota. A quota that is left out is unchanged.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "messages/ids.hpp"
#include "messages/result.hpp"

namespace dkv::peer {

/// The keys that a shard can evict, and that expire before `at_ms`, have at most `bytes`.
struct ExpiryMark {
  std::uint64_t at_ms = 0;  // at least 1
  std::uint64_t bytes = 0;
  bool operator==(const ExpiryMark&) const = default;
};

/// What one shard holds under one quota.
struct QuotaSum {
  std::uint64_t prefix_hash = 0;  // XXH3-64
  bool is_counted = false;        // otherwise the next three are what has been counted so far
  std::uint64_t bytes = 0;
  std::uint64_t keys = 0;
  std::uint64_t evictable_bytes = 0;  // the part of `bytes` that has a TTL
  std::uint64_t owed_bytes = 0;       // always 0
  std::uint64_t next_victim_ms = 0;   // none of its keys expires earlier; 0: it cannot evict now
  std::vector<ExpiryMark> marks{};    // ascending; only while the quota has an excess
  bool operator==(const QuotaSum&) const = default;
};

struct ShardSums {
  ShardId shard{};
  Epoch epoch{};
  std::uint64_t slots_hash = 0;  // of the slots whose keys were counted
  std::vector<QuotaSum> sums{};
  bool operator==(const ShardSums&) const = default;
};

std::string encode_sums(std::vector<ShardSums> shards);
/// Errors: bad_request.
Result<std::vector<ShardSums>> decode_sums(std::string_view bytes);

}  // namespace dkv::peer
