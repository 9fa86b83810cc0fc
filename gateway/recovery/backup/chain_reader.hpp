// Reads one shard's chain: its log, and a base whenever one is needed. After each chunk it follows the log up
// to that chunk's position, so a primary never has to retain much of it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/recovery/backup/chain.hpp"
#include "gateway/recovery/backup/history_guard.hpp"
#include "gateway/recovery/backup/rules.hpp"
#include "gateway/recovery/backup/stub_filler.hpp"
#include "messages/admin/backup.hpp"

namespace dkv::backup {

class ChainReader {
 public:
  struct Step {
    std::optional<Error> setback{};  // the answer was of no use; ask again later
    bool restarted = false;          // the chain has ended, and a new one is needed
    std::uint64_t records = 0;
  };

  /// Continues `stored`, if there is one. `sink` must outlive the reader. See Copier::Options::prefix.
  ChainReader(ChainSink& sink, ShardId shard, std::optional<ChainEnd> stored, std::uint64_t chunk_bytes,
              const Rules& rules, std::string prefix = {});

  /// Starts another base, unless one is being read or the shard has not changed since the last.
  void renew_base();
  /// `mark`: a cut waits for the log to reach it. Meanwhile a chain that has a base reads no other.
  Query next_query(std::uint64_t run, std::optional<Position> mark);
  /// The answer to the last query. Errors: those of the sink.
  Result<Step> on_answer(std::string_view answer);

  HistoryGuard& guard() { return guard_; }
  /// Starts a new chain that takes nothing from the stored one, because equal versions may have other values.
  void leave_history();
  /// A restore point uses the chain, so ChainSink::open_last_base() is of its history.
  void on_point() { trusts_last_base_ = true; }

  /// The chain has a complete base, and the log up to its last chunk.
  bool has_base() const { return base_.has_value(); }
  bool is_reading_base() const { return reading_.has_value(); }
  /// A base that is completed from an earlier one starts only after allow_merge(). Until then, next_query()
  /// requires has_base().
  bool waits_to_merge() const { return reading_ && reading_->stubs && !reading_->may_merge; }
  bool is_merging() const { return reading_ && reading_->may_merge; }
  void allow_merge() { reading_->may_merge = true; }
  /// The last answer was full, so the primary has more.
  bool is_behind() const { return is_behind_; }
  /// These require has_base().
  Position base_start() const { return base_->start; }
  Position last_chunk() const { return base_->last_chunk; }

  /// The stored log ends at or after `position`, or in a later epoch.
  bool has_passed(Position position) const;
  /// It is one of the events that this run has stored, or the one that they follow.
  bool contains(Position position) const;

 private:
  struct Base {
    Position start;
    Position last_chunk;
  };
  struct UnfinishedBase {
    std::optional<Base> chunks{};  // nothing before the first chunk
    std::string next_key{};        // empty after the last chunk
    bool needs_values = false;     // the next chunk had a stub without a match
    bool may_merge = false;
    std::unique_ptr<StubFiller> stubs{};
  };

  Position log_end() const { return {epochs_.back().epoch, epochs_.back().last}; }
  void extend_log(Position last);
  void start_base();
  bool wants_chunk() const;
  Result<Step> take_chunk(const Chunk& chunk);
  Result<void> store_chunk(const Chunk& chunk, std::string records);
  Result<Step> take_frames(const Frames& answer);
  Result<Step> review_base(Step step);
  Step restart();
  std::string_view first_wanted_key(std::string_view from) const;

  ChainSink& sink_;
  ShardId shard_;
  std::uint64_t chunk_bytes_;
  Rules rules_;
  std::string prefix_;
  HistoryGuard guard_;
  bool trusts_last_base_;
  std::vector<EpochRange> epochs_;  // of the stored log; empty before the chain begins
  std::optional<Base> base_;
  Position last_base_start_;  // also of a base in an earlier chain
  std::optional<UnfinishedBase> reading_;
  std::optional<Position> asked_stubs_upto_;  // set if the last query was for a chunk
  bool is_behind_ = false;
};

}  // namespace dkv::backup
