// Compares the copies of a shard range by range, and rides out failovers, restarts and lag.
// actors/verify/README.md describes the protocol.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gateway/cli/wait.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"
#include "messages/admin/verify.hpp"

namespace dkv::cli {

/// How a replica's record differs from the primary's.
struct KeyDifference {
  enum class Kind : std::uint8_t { missing, extra, changed };
  std::string key;
  Kind kind = Kind::changed;
};

struct CopyFindings {
  static constexpr std::size_t kMaxNamedKeys = 1000;

  NodeId id;
  std::string node;
  std::string problem{};  // why it was not read to the end
  std::uint64_t difference_count = 0;
  std::vector<KeyDifference> differences{};  // the first kMaxNamedKeys
  std::set<std::string> damaged{};
  std::string damage{};    // that its node reports, which need not be in a record
  std::uint64_t hash = 0;  // equal for copies that agree

  bool is_damaged() const { return !damaged.empty() || !damage.empty(); }
  bool is_bad() const { return difference_count > 0 || is_damaged(); }
  /// All its records were read, and are the primary's. Only a scrub checks the rest of its store.
  bool is_sound() const { return !is_bad() && problem.empty(); }
};

struct ShardFindings {
  ShardId id;
  std::string name;
  Epoch epoch{};  // of the last range
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;
  std::vector<CopyFindings> copies{};  // the primary first. None if the shard was removed meanwhile
};

class Comparison {
 public:
  struct Options {
    /// How long a copy may make no progress before it is given up.
    std::chrono::milliseconds patience;
    std::uint64_t range_bytes = verify::kMaxRangeBytes;
    /// Called after each range, and may sleep.
    std::function<void(std::uint64_t keys, std::uint64_t bytes)> on_range;
  };

  /// `client` must outlive it.
  Comparison(Observer& client, ClusterView view, Options options);

  /// The number of keys in these shards, about.
  std::uint64_t estimate_keys(const std::vector<ShardId>& shards);
  /// Errors: forbidden, unauthenticated. Any other failure becomes the problem of a copy.
  Result<ShardFindings> compare(ShardId shard);
  /// Has a replica rebuilt from the primary that `findings` describes, once that has passed a scrub. Does not
  /// wait.
  Result<void> rebuild(const ShardFindings& findings, NodeId replica, bool overwrites);

 private:
  struct Failure {
    std::size_t copy;  // an index of ShardFindings::copies
    Error error;
  };
  /// The result of one step. `answers` has an entry for each copy.
  struct Replies {
    std::vector<std::optional<verify::Answer>> answers;
    std::vector<Failure> failures;
  };

  void restart(const ShardInfo& shard);
  bool follow_topology();
  Replies compare_range();
  Replies await_replicas(const verify::Query& query);
  void take(const Replies& range);
  void add_known_damage();
  void search_for_damage(std::size_t replica);
  Result<void> recover(const std::vector<Failure>& failures);
  std::vector<std::size_t> active_replicas() const;
  Replies ask(const std::vector<std::size_t>& copies, const verify::Query& query);
  MaintenanceCall call(ShardId shard, NodeId node, const verify::Query& query) const;
  bool is_stalled() const { return !wait_.has_time(); }

  Observer& client_;
  ClusterView view_;
  Options options_;
  std::uint64_t run_;
  std::set<NodeId> silent_;  // given up for an earlier shard, so they get no more time

  // Of the current shard.
  ShardFindings findings_;
  std::optional<std::string> from_;  // the next range; nothing at the end
  bool lists_keys_ = false;          // set while ranges differ
  int restarts_ = 0;
  Wait wait_{Wait::kSilent, options_.patience};
};

}  // namespace dkv::cli
