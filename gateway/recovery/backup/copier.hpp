// Copies a serving cluster into a ChainSink, and takes consistent cuts. It has no socket, thread or clock, so
// the simulator runs the same code as `distrikv backup`.
//
// The caller works in rounds: it sends next_calls() to the shards' primaries all at once, and passes their
// answers to on_answers().
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gateway/recovery/backup/chain.hpp"
#include "gateway/recovery/backup/cut_runner.hpp"
#include "gateway/recovery/backup/rules.hpp"
#include "messages/rpc.hpp"

namespace dkv::backup {

class ChainReader;

/// Each answer may be as large as the largest value, so this bounds the memory.
inline constexpr std::size_t kMaxShardsPerRound = 4;

class Copier {
 public:
  struct Options {
    std::uint64_t id = 1;  // random for each run
    std::uint64_t chunk_bytes = kSnapshotChunkBytes;
    Rules rules{};
    std::string prefix{};  // new chains may lack the user keys without it
  };

  struct Round {
    /// A cut is complete, and the sink has all that it needs. The caller makes it durable.
    std::optional<RestorePoint> point{};
    /// A shard did not answer, or a cut was discarded. The caller pauses, and calls set_topology().
    std::optional<Error> setback{};
    /// Shards whose log could not be continued, so that they need a new chain.
    std::vector<ShardId> restarted{};
    /// Those among them that may have another history, and are read in full.
    std::vector<ShardId> diverged{};
    std::uint64_t records = 0;  // of bases, in this round
    std::uint64_t bytes = 0;    // received in this round
  };

  /// Continues the chains in `stored` where the shards' logs allow it. `sink` must outlive the copier.
  Copier(ChainSink& sink, TopologyPtr topology, const std::vector<ChainEnd>& stored, Options options);
  ~Copier();

  /// Takes a topology with users and slot owners. An older one means that the cluster has gone back. Call it
  /// only between rounds.
  void set_topology(TopologyPtr topology);
  /// Takes a cut as soon as every shard has a base, and repeats the attempt until one succeeds.
  void request_cut();
  /// Reads the logs of the next few shards, in one round. That leaves less to read after the next cut.
  void request_log();
  /// Reads a new base of each shard that has changed, so that its older log can be deleted. Cuts continue.
  void renew_bases();

  /// Empty if there is nothing to do until one of the three requests above. Unless it `may_delegate`,
  /// it runs a cut itself, as it does after a node has failed to.
  std::vector<rpc::Maintenance> next_calls(bool may_delegate = true);
  /// All marks of a cut are set once the last next_calls() are answered.
  bool is_ending_cut() const;
  /// The primaries hold back commits until the next round arrives, so the caller must not pause before it.
  bool is_urgent() const;
  /// The answers to the last next_calls(), in order. Errors end the run: those of the sink; forbidden;
  /// unauthenticated; wrong_version if a primary's release has no backups.
  Result<Round> on_answers(std::vector<Result<std::string>> answers);

  /// Tells each primary the time of a durable restore point, for its metrics. The answers do not matter.
  std::vector<rpc::Maintenance> completion_calls(std::uint64_t unix_ms) const;

 private:
  enum class Phase : std::uint8_t { copying, marking, checking, delegated, collecting };

  bool may_cut() const;
  std::vector<rpc::Maintenance> data_calls();
  std::optional<Position> awaited_mark(ShardId shard) const;
  std::vector<rpc::Maintenance> cut_calls();
  rpc::Maintenance delegated_cut(ShardId runner) const;
  Result<void> take_answers(std::vector<Result<std::string>> answers, Round& round);
  Result<void> take_report(const Result<std::string>& answer, Round& round);
  void check_histories(std::vector<Result<std::string>>& answers, Round& round);
  Result<void> take_data(std::vector<Result<std::string>>& answers, Round& round);
  void take_marks(const std::vector<Result<std::string>>& answers, Round& round);
  void take_checks(const std::vector<Result<std::string>>& answers, Round& round);
  void finish_cut(Round& round);
  Error about(ShardId shard, const Error& error) const;

  ChainSink& sink_;
  Options options_;
  TopologyPtr topology_;
  std::map<ShardId, std::unique_ptr<ChainReader>> chains_;
  std::vector<ShardId> asked_;  // in this round
  std::set<ShardId> failing_;   // whose last answer was a setback
  ShardId last_served_;         // shards take turns when there are more than a round holds

  Phase phase_ = Phase::copying;
  bool wants_cut_ = false;
  bool wants_log_ = false;
  CutRunner runner_;
  RestorePoint cut_;
  std::size_t checked_ = 0;  // of its shards
  std::optional<Error> cut_failure_;
};

}  // namespace dkv::backup
