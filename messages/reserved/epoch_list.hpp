// The value of kEpochsKey: the latest epochs of a copy's history, with their names.
//
// Epoch numbers repeat if data folders are rolled back, but names are random. Each primary logs the list with
// the first event of its epoch. So it is replicated like any record, and outlasts the log.
//
//   list  = [epoch*]                                         oldest first
//   epoch = [number, name, @position before it, is_cut:bool, last_move?, has_other_moves:bool?]
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "messages/admin/epoch_comparison.hpp"
#include "messages/ids.hpp"

namespace dkv {

struct NamedEpoch {
  Epoch epoch;
  std::uint64_t name = 0;        // the id of the topology change that began it; never 0
  Position after;                // the last event of the epoch before
  bool is_cut = false;           // it may have begun without some acknowledged writes
  Epoch last_move{};             // LastMove::gained of its shard when it began; only the newest has it
  bool has_other_moves = false;  // it began with other migrations than the register had
  bool operator==(const NamedEpoch&) const = default;
};

class EpochList {
 public:
  /// A copy that has missed more epochs than these cannot prove that it belongs to the history.
  static constexpr std::size_t kMaxEpochs = 256;
  /// The topology keeps these of a shard without slots, and is sent whole with every change.
  static constexpr std::size_t kRecentEpochs = 32;
  static constexpr std::size_t kMaxRecentBytes = 40 * kRecentEpochs;

  /// Malformed bytes give an empty list, which proves nothing.
  static EpochList decode(std::string_view bytes);
  std::string encode() const;

  /// Drops the oldest epoch if the list is full, and all if `next` does not follow the newest.
  void add(const NamedEpoch& next);
  /// The last kRecentEpochs.
  EpochList recent() const;
  bool empty() const { return epochs_.empty(); }
  /// 0 if the list does not have that epoch.
  std::uint64_t name_of(Epoch epoch) const;
  /// Whether this history lacks the event at `position`, whose epoch has this name. A name of 0 matches any.
  /// The newest epoch has no end yet.
  Truth lacks(Position position, std::uint64_t name) const;
  bool excludes(Position position, std::uint64_t name) const { return lacks(position, name) == Truth::yes; }
  /// Whether a migration of another history may have deleted records after `position`.
  bool has_other_moves_after(Position position) const;
  /// That of the newest epoch.
  Epoch last_move() const { return epochs_.empty() ? Epoch{} : epochs_.back().last_move; }

  /// The epochs of the copy's log, with their names, after those that only this list still has. Requires
  /// !log.empty().
  std::vector<EpochRange> history_with(std::vector<EpochRange> log) const;

  bool operator==(const EpochList&) const = default;

 private:
  std::vector<NamedEpoch> epochs_;  // each follows the one before
};

}  // namespace dkv
