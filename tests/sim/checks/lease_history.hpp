// What the clients of leases, locks and waits did and were told, and the checks of the rules L, K and W.
// In the end it is compared with the shards' logs, whose events it has timed.
//
// Two holders of one lock are excluded by two checks: a lock goes only with its lease or by its own release,
// and a lease never expires while its holder trusts it. Where acknowledged writes may be lost, the only
// promise is that no lease, marker or attached key stays.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/safety_rule.hpp"
#include "tests/sim/world/sim_world.hpp"

namespace dkv::sim {

class FailoverCluster;

/// The clauses that a client must keep. Mutation tests can disable each.
struct HolderRules {
  SafetyRule counts_from_sending{};  // L3
  SafetyRule trusts_part{};          // L3: 60% of the TTL
  SafetyRule write_checks_token{};   // K1
  SafetyRule release_checks_token{};
  SafetyRule quitter_revokes{};  // K2
};

/// All times are true times.
class LeaseHistory {
 public:
  static constexpr std::string_view kKeys = "lease/";
  static constexpr std::string_view kCounters = "lease/counter/";  // written only under a lock

  struct Span {
    TimePoint from;
    TimePoint until = kNever;
  };
  struct Grant {
    LeaseId id;
    TimePoint trusted_until{};
    TimePoint revoked_at = kNever;  // when its holder began to revoke it
    std::vector<Span> renewing{};   // its holder ran, and renewed it
    TimePoint renewed_from{};       // when the last renewal that succeeded was sent
    Span admin_revokes{kNever};     // from the first request of an admin to the first confirmation
  };
  /// Its value is its index in `puts`.
  struct Put {
    std::string key;
    LeaseId lease;
    TimePoint invoked;
    double counted_share = 1;  // of the time that it waits, what its primary is sure to count
    std::optional<OperationResult> result{};
    TimePoint returned = kNever;
    TimePoint released_at = kNever;  // when its client began to delete it
    TimePoint withdrawn_at = kNever;
    std::vector<Span> queued{};  // it certainly had its position among the waiting puts
  };
  /// One send of a waiting get.
  struct Poll {
    std::string key;
    Position known;
    TimePoint sent;
    TimePoint returned = kNever;
    std::optional<Position> found{};  // zero: missing. None: it was not answered
  };

  explicit LeaseHistory(FailoverCluster& cluster) : cluster_(cluster) {}

  /// Every client calls it before its first request.
  void start();
  /// L7: sends an admin's revocation, once.
  void revoke_as_admin(Grant& grant);
  /// There are no faults from then on, so the checks also demand that everything happens on time.
  void expect_calm(TimePoint from) { calm_from_ = from; }
  /// Once the clients have stopped and the cluster has healed. `ends`: the last event of each shard.
  void judge(const std::map<ShardId, Position>& ends);

  HolderRules rules;
  std::deque<Grant> grants;
  std::deque<Put> puts;
  std::deque<Poll> polls;
  std::uint64_t last_number = 0;  // of an idempotent write

 private:
  /// A committed event of one key.
  struct Change {
    TimePoint at;  // when its primary logged it
    Position version;
    std::optional<std::string> value;
  };
  using Changes = std::vector<Change>;

  void note_times(const FrameView& frame);
  void check_nothing_stays(ShardId shard);
  void check_grant(const Grant& grant);
  void check_counter(const std::string& key, const Changes& changes);
  void check_key(const std::string& key, const Changes& changes);
  void check_attached(const Put& put, const Change& written, const Change& next);
  void check_queue(const Change& freed, const Put& winner, TimePoint taken_at);
  void check_answer(const Put& put);
  void check_poll(const Poll& poll);
  bool was_current(const std::string& key, Position version, Span span);
  TimePoint end_of(const LeaseId& lease);
  Span admin_revocation_of(const LeaseId& lease) const;
  TimePoint last_upset_before(TimePoint time) const;
  void violated(const std::string& what, TimePoint when);

  FailoverCluster& cluster_;
  bool is_started_ = false;
  TimePoint calm_from_ = kNever;
  std::map<std::pair<std::string, Position>, TimePoint> logged_at_;
  std::map<std::pair<ShardId, Epoch>, std::deque<std::pair<Seq, TimePoint>>> uncommitted_;  // frames
  std::vector<TimePoint> upsets_;  // in any shard, an epoch began or commits stalled
  std::map<std::string, Changes> changes_;
  std::map<const Put*, const Change*> applied_;
};

}  // namespace dkv::sim
