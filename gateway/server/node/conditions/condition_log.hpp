// Logs when a node's conditions begin, change and end, and counts those that have begun for the metrics. So
// the log and the alerts always agree.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "actors/runtime/actor.hpp"
#include "gateway/common/diagnosis/finding_codes.hpp"
#include "messages/condition.hpp"

namespace dkv {

/// Thread-safe.
class ConditionLog {
 public:
  /// A condition that returns must be absent for this long before it ends again. Each return doubles the
  /// time.
  static constexpr Duration kShortestHold = 4s;
  /// So one that flaps gets at most two lines in this time. A changed text is logged no more often either.
  static constexpr Duration kLongestHold = 60s;
  /// After so long, a return counts as a new beginning.
  static constexpr Duration kMemory = 10min;

  explicit ConditionLog(std::function<void(LogLevel, std::string_view)> log) : log_(std::move(log)) {}

  /// Call about once a second, from one thread. REQUIRES: each code has a FindingKind::delay.
  void update(const std::vector<NodeCondition>& present, TimePoint now);
  /// How many conditions of each code have begun and not ended.
  std::map<FindingCode, std::uint64_t> counts() const;

 private:
  enum class Change : std::uint8_t { began, changed, ended };
  /// The code, the shard and the subject.
  using Key = std::tuple<FindingCode, std::string, std::string>;
  /// Shards with the same news share a line.
  using Lines = std::map<std::tuple<Change, FindingCode, std::string>, std::vector<std::string>>;

  struct Entry {
    TimePoint present_since = kNever;  // without a break
    TimePoint seen_at{};
    TimePoint logged_at = kNever;
    std::string logged_text;
    Duration hold{};
    bool has_begun = false;
  };

  void note_present(const NodeCondition& condition, TimePoint now, Lines& lines);
  void note_absent(TimePoint now, Lines& lines);
  void write(const Lines& lines) const;

  std::function<void(LogLevel, std::string_view)> log_;
  mutable std::mutex mutex_;  // guards entries_
  std::map<Key, Entry> entries_;
};

}  // namespace dkv
