// The query and answer of rpc::Service::leases, by which an admin lists and revokes leases. A primary answers
// only for the slots that it owns, so the client merges the answers of all shards.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "messages/lease.hpp"
#include "messages/result.hpp"

namespace dkv::lease_admin {

/// Of a query and of an answer.
inline constexpr std::size_t kMaxLeases = 500;
/// The most key names in an answer.
inline constexpr std::size_t kMaxNamedKeys = 2'500;

enum class Step : std::uint8_t {
  list = 1,        ///< the records of up to `limit` leases after `after`
  describe = 2,    ///< one entry for each of `leases`, with up to `limit` key names
  revoke = 3,      ///< L7. One entry for each of `leases`, which must all be of this shard
  revoke_now = 4,  ///< the same, but the leases expire at once, though their holders may trust them
};

struct Query {
  Step step = Step::list;
  std::vector<LeaseId> leases{};
  LeaseId after{};
  std::uint64_t limit = 0;
};

/// What one shard knows of a lease.
struct Entry {
  LeaseId id;
  // From the lease's record:
  std::uint64_t left_ms = 0;  // 0: the shard has no such lease. 1 if it is overdue
  std::uint64_t owner = 0;
  bool is_revoked = false;
  // From the shard's keys, for `describe`:
  std::uint64_t key_count = 0;
  bool has_more_keys = false;  // the count has stopped early, to keep the primary's turn short
  std::vector<std::string> keys{};
  std::uint64_t waiters = 0;  // puts that wait for one of the counted keys
  std::string waits_for{};    // a key for which a put with this lease waits; empty: none
};

struct Answer {
  std::uint64_t coverage = 0;  // the sum of coverage_of() over the shard's slots
  std::vector<Entry> entries{};
};

/// A hash. If the shards' sums add up to that of all slots, no slot has moved between their answers.
constexpr std::uint64_t coverage_of(SlotId slot) {
  const std::uint64_t mixed = (std::uint64_t{slot.value} + 1) * 0x9e3779b97f4a7c15;
  return mixed ^ (mixed >> 32);
}

std::string encode(const Query& query);
std::string encode(const Answer& answer);
/// Errors: bad_request.
Result<Query> decode_query(std::string_view bytes);
/// Errors: internal.
Result<Answer> decode_answer(std::string_view bytes);

}  // namespace dkv::lease_admin
