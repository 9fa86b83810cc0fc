// One copy of a shard on this node. It owns either a ReplicaActor or a PrimaryActor, switches between the
// two, and routes messages to that role and to the components of the failover protocol. README.md describes
// the protocol.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "actors/member/compaction_requests.hpp"
#include "actors/member/election.hpp"
#include "actors/member/handover.hpp"
#include "actors/member/in_sync_set.hpp"
#include "actors/member/repair.hpp"
#include "actors/member/survey_responder.hpp"
#include "actors/primary/primary_actor.hpp"
#include "actors/replica/replica_actor.hpp"
#include "actors/runtime/actor.hpp"

namespace dkv {

struct MemberOptions {
  CopyOptions copy;
  PrimaryOptions primary;
  ReplicaOptions replica;
  LeaseTiming timing;
  std::uint64_t process = 0;      // different in every run
  std::uint64_t incarnation = 0;  // of this member's folder: made with it, never 0
  MemberRules rules;
  /// R18: from its start, when its process is one of several that crashed soon.
  Duration lets_others_go_first{0};
  /// Shared by the members of one process.
  std::shared_ptr<NodeVerdicts> verdicts = std::make_shared<NodeVerdicts>();
  std::size_t routers = 1;         // of its node
  std::uint64_t node_process = 0;  // like `process`, but the same for all members of the node
};

class MemberActor final : public Actor {
 public:
  /// Without a `store` the copy could not be opened. It must be marked as damaged, and only waits for repair.
  MemberActor(Address self, std::shared_ptr<Store> store, MemberOptions options);
  // The components refer to each other.
  MemberActor(const MemberActor&) = delete;
  MemberActor& operator=(const MemberActor&) = delete;

  void on_start(TimePoint now, Effects& out) override;
  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void prefetch(std::span<const rpc::Request* const> requests) override;
  void on_wake(TimePoint now, Effects& out) override;
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override;

  /// After Stopping: nothing is left to hand over or to wait for. The caller bounds its wait for this.
  bool has_stopped(TimePoint now) const;

  /// For tests.
  ReplicaActor* replica() const { return replica_.get(); }
  PrimaryActor* primary() const { return primary_.get(); }
  bool holds_lease(TimePoint now) const { return is_leading() && now < in_sync_->lease_ends_at(now); }
  Epoch epoch() const { return term_.epoch(); }
  const TopologyPtr& topology() const { return view_.topology; }
  std::uint64_t incarnation() const { return view_.incarnation; }
  bool has_pending() const { return proposer_.pending().has_value(); }
  /// How often it has gone from primary to replica.
  std::uint64_t demotions() const { return demotions_; }

 private:
  // Each returns true if it has consumed the message. Other messages go to the current role.
  bool handle(TopologyChanged& message, const Address& from, TimePoint now, Effects& out);
  bool handle(RegisterReach& message, const Address& from, TimePoint now, Effects& out);
  bool handle(Stopping& message, const Address& from, TimePoint now, Effects& out);
  bool handle(ChangeSettled& message, const Address& from, TimePoint now, Effects& out);
  bool handle(peer::Heartbeat& message, const Address& from, TimePoint now, Effects& out);
  bool handle(peer::LeaseGrant& message, const Address& from, TimePoint now, Effects& out);
  bool handle(peer::CopyCondition& message, const Address& from, TimePoint now, Effects& out);
  bool handle(peer::ReplicaAck& message, const Address& from, TimePoint now, Effects& out);
  bool handle(peer::CopyQuery& message, const Address& from, TimePoint now, Effects& out);
  bool handle(peer::CopyState& message, const Address& from, TimePoint now, Effects& out);
  bool handle(LogEpochs& message, const Address& from, TimePoint now, Effects& out);
  bool handle(LogReadFailed& message, const Address& from, TimePoint now, Effects& out);
  bool handle(ClientRequest& message, const Address& from, TimePoint now, Effects& out);
  bool handle(StatusQuery& message, const Address& from, TimePoint now, Effects& out);
  bool handle(HandOver& message, const Address& from, TimePoint now, Effects& out);
  bool handle(ForcePromotion& message, const Address& from, TimePoint now, Effects& out);
  bool handle(CompactionEnded& message, const Address& from, TimePoint now, Effects& out);
  bool handle(LogFailed& message, const Address& from, TimePoint now, Effects& out);
  bool handle(CheckpointFailed& message, const Address& from, TimePoint now, Effects& out);
  bool handle(ImportFailed& message, const Address& from, TimePoint now, Effects& out);
  bool handle(StoreDamaged& message, const Address& from, TimePoint now, Effects& out);
  bool handle(StoreScrubbed& message, const Address& from, TimePoint now, Effects& out);
  bool handle(peer::DamageReport& message, const Address& from, TimePoint now, Effects& out);
  bool handle(peer::SourceChecked& message, const Address& from, TimePoint now, Effects& out);
  template <class Other>
  bool handle(Other& message, const Address& from, TimePoint now, Effects& out);

  /// Null until the first topology arrives, and without a store.
  Actor* role() const;
  /// Requires a role.
  ShardCopy& copy() const { return primary_ ? primary_->copy() : replica_->copy(); }
  bool is_leading() const { return in_sync_ != nullptr; }
  /// The deposed primary is waiting for its checkpoint to finish.
  bool is_stepping_down() const { return primary_ && !is_leading(); }
  /// R10: a candidate ignores the primary that it is replacing.
  bool ignores_primary() const { return proposer_.is_taking_over() && view_.rules.silence; }
  /// The copy is damaged, and its log or its store does not work at all.
  bool is_unreadable() const;
  /// This is the registered primary, and a replica without known damage can replace it.
  bool has_successor(TimePoint now) const;
  std::optional<Error> refusal_of(const rpc::Request& request, TimePoint now) const;
  /// Nothing if the request is for the role.
  std::optional<Result<std::string>> maintain(const rpc::Maintenance& request, TimePoint now, Effects& out);

  void learn(const TopologyPtr& newer, TimePoint now, Effects& out);
  void become_primary(const Election::Mandate& mandate, TimePoint now, Effects& out);
  /// Runs the failover protocol and the repair. It may change or remove the role.
  void review(TimePoint now, Effects& out);
  /// Nothing is under way that a request, a frame or an acknowledgement could advance.
  bool is_steady(TimePoint now) const;
  bool is_review_due(TimePoint now) const;
  void time_sync(TimePoint now);
  void tick_primary(TimePoint now, Effects& out);
  void tick_repair(TimePoint now, Effects& out);
  void propose_migration_step(TimePoint now, Effects& out);
  void step_down(TimePoint now, Effects& out);
  void become_replica(TimePoint now, Effects& out);

  // In member_disk_faults.cpp.
  /// Returns whether the copy is closed, and waits for its node to reopen it.
  bool tick_disk_faults(TimePoint now, Effects& out);
  void explain_health(TimePoint now, MemberStatus& status) const;

  std::shared_ptr<Store> store_;
  MemberOptions options_;
  ShardView view_;
  Proposer proposer_{view_};
  PlannedStop stop_{view_};
  Surveyor surveyor_{view_};
  SurveyResponder responder_{view_};
  LeaseGrantor grantor_;
  Election election_;
  Term term_{view_};
  MoveBackoff backoff_{view_};
  OwnCondition condition_{view_, backoff_};
  Handover handover_{view_, proposer_, stop_, backoff_};
  CompactionRequests compactions_{view_.self, false};
  CompactionRequests estimates_{view_.self, true};
  Repair repair_{view_};
  SourceCheck sources_{view_};

  std::unique_ptr<ReplicaActor> replica_;
  std::unique_ptr<PrimaryActor> primary_;
  std::unique_ptr<InSyncSet> in_sync_;  // only while primary_ leads
  TimePoint steady_until_{};            // no review is needed before
  std::uint64_t demotions_ = 0;
  bool is_member_ = false;     // by the last topology, even if that lacks the shard
  bool has_io_error_ = false;  // of the log or a checkpoint
};

}  // namespace dkv
