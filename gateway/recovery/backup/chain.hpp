// What a backup consists of, apart from how it is stored.
//
// Each shard has a chain: its committed log from some position on, and one or more bases. A base is all of
// the shard's records, read in chunks while writes continue. A restore point names a position in each log.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "messages/ids.hpp"
#include "messages/result.hpp"
#include "topology/topology.hpp"

namespace dkv::backup {

/// One shard's part of a restore point.
struct ShardCut {
  ShardId shard;
  Position base_start;         // of the newest complete base; its log is replayed from here
  Position mark;               // and up to here. Both end frames
  std::uint64_t clock_ms = 0;  // the shard's clock at the cut, by which its records expire
  bool operator==(const ShardCut&) const = default;
};

/// One consistent moment of the whole cluster.
struct RestorePoint {
  TopologyPtr topology;          // with users and slot owners
  std::vector<ShardCut> shards;  // one for each of its shards, ordered by id

  /// Requires a shard of the topology.
  const ShardCut& cut_of(ShardId shard) const { return *std::ranges::find(shards, shard, &ShardCut::shard); }
};

/// The keys with a prefix that lie in a range, or a single key.
struct KeySelection {
  std::string_view prefix{};
  bool is_single = false;
  std::string_view start{};  // inclusive
  std::string_view end{};    // exclusive; empty: none

  /// No selected key is lower.
  std::string_view lowest() const { return std::max(prefix, start); }
  bool is_everything() const { return lowest().empty() && end.empty(); }
  bool contains(std::string_view key) const {
    return is_single ? key == prefix : key.starts_with(prefix) && key >= start && (end.empty() || key < end);
  }
};

inline Error log_gap_after(Position position) {
  return {Errc::corrupt, "the backup's log has a gap after position " + to_string(position)};
}

/// The end of a stored chain that has a complete base. A later run continues from here.
struct ChainEnd {
  ShardId shard;
  Position base_start;
  Position log_end;         // the last stored event; not below any chunk of that base
  std::uint64_t state = 0;  // a ShardInfo::change that identifies the history of these positions
  bool operator==(const ChainEnd&) const = default;
};

/// The end of a chain as of a restore point with this topology.
inline ChainEnd chain_end(const ShardCut& cut, Position log_end, const Topology& topology) {
  // A state says nothing about later epochs, so those get an id that no primary has seen.
  constexpr std::uint64_t kUnknownState = 2;
  const ShardInfo& shard = *topology.find_shard(cut.shard);
  return {cut.shard, cut.base_start, log_end, log_end.epoch > shard.epoch ? kUnknownState : shard.change};
}

/// Reads a stored base. A chunk is a result of RecordPacker::finish(), and chunks ascend by key.
class BaseReader {
 public:
  virtual ~BaseReader() = default;
  /// The next chunk, or an empty string at the end. Errors: corrupt, io_error.
  virtual Result<std::string> next() = 0;
};

/// Stores what a Copier reads. Nothing needs to be durable before the next restore point.
class ChainSink {
 public:
  virtual ~ChainSink() = default;
  /// Starts a new chain, whose log follows `start`. Earlier restore points keep the old chain.
  virtual Result<void> begin_chain(ShardId shard, Position start) = 0;
  /// Whole frames that follow the previous ones without a gap, and end at `last`.
  virtual Result<void> add_frames(ShardId shard, std::string_view frames, Position last) = 0;
  /// Starts a new base in the current chain, and discards an unfinished one.
  virtual Result<void> begin_base(ShardId shard, Position start) = 0;
  virtual Result<void> add_chunk(ShardId shard, std::string records) = 0;
  /// Later restore points use this base. A chain never has two complete bases with the same start.
  virtual Result<void> finish_base(ShardId shard) = 0;
  /// The shard's newest complete base, which may belong to an earlier chain. nullptr if it cannot be read.
  virtual std::unique_ptr<BaseReader> open_last_base(ShardId shard) = 0;
};

/// One shard's chain, as a restore point needs it.
class ChainSource {
 public:
  virtual ~ChainSource() = default;
  /// The point's base. It may leave out chunks whose keys are all below `from_key`.
  virtual Result<std::unique_ptr<BaseReader>> open_base(std::string_view from_key) = 0;
  /// Calls `visit` with runs of whole frames, in order, until it fails. They cover at least the events after
  /// ShardCut::base_start up to the mark, and may reach beyond both.
  virtual Result<void> read_log(const std::function<Result<void>(std::string_view frames)>& visit) = 0;
};

}  // namespace dkv::backup
