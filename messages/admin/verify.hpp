// The queries and answers of rpc::Service::verify. actors/verify/README.md explains how they are used.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "messages/ids.hpp"
#include "messages/result.hpp"

namespace dkv::verify {

/// A range ends after this many keys or bytes, which take a few milliseconds to hash.
inline constexpr std::size_t kMaxRangeKeys = 4096;
inline constexpr std::uint64_t kMaxRangeBytes = std::uint64_t{4} << 20;
/// Keys that a replica tracks in one range, including those written after it was opened.
inline constexpr std::size_t kMaxTrackedKeys = 4 * kMaxRangeKeys;
/// A range also ends at this many damaged records, because each one restarts the scan.
inline constexpr std::size_t kMaxDamagedKeys = 32;

enum class Step : std::uint8_t {
  open = 1,       ///< replica: hash a range, and track its changes from now on
  read = 2,       ///< primary: hash a range at the head of the log
  finish = 3,     ///< replica: hash the open range as of `at`
  rebuild = 4,    ///< replica: replace all data with a snapshot from the primary of `at.epoch`
  overwrite = 5,  ///< the same, even if the disk has no room to keep the old data meanwhile
};

struct Query {
  Step step = Step::read;
  std::uint64_t run = 0;  // random for each run of the command, which has one open range at a time
  std::string from{};
  std::string to{};  // exclusive; empty: no bound
  std::uint64_t max_bytes = kMaxRangeBytes;
  Position at{};
  bool lists_keys = false;
  bool operator==(const Query&) const = default;
};

struct KeyHash {
  std::string key;
  std::uint64_t hash = 0;
  bool operator==(const KeyHash&) const = default;
};

struct Answer {
  /// The position that it describes. A replica that has not reached Query::at sends only its own position.
  Position at{};
  std::string end{};  // of the range, which may be before Query::to; empty: no bound
  std::uint64_t user_keys = 0;
  std::uint64_t bytes = 0;             // of keys and values that were read
  std::uint64_t hash = 0;              // the sum of the records' hashes
  std::vector<KeyHash> keys{};         // ascending; only with Query::lists_keys
  std::vector<std::string> damaged{};  // keys whose records fail their checksum; in none of the above
  bool operator==(const Answer&) const = default;
};

std::string encode(const Query& query);
std::string encode(const Answer& answer);
/// Errors: bad_request.
Result<Query> decode_query(std::string_view bytes);
Result<Answer> decode_answer(std::string_view bytes);

}  // namespace dkv::verify
