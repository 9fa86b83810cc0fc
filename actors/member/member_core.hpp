// What the parts of a member share: its current role, and the state of the failover protocol and of a repair.
#pragma once

#include <memory>

#include "actors/member/election.hpp"
#include "actors/member/handover.hpp"
#include "actors/member/in_sync_set.hpp"
#include "actors/member/member_options.hpp"
#include "actors/member/repair.hpp"
#include "actors/member/survey_responder.hpp"
#include "actors/primary/primary_actor.hpp"
#include "actors/replica/replica_actor.hpp"

namespace dkv {

struct MemberCore {
  MemberCore(Address self, std::shared_ptr<Store> opened, MemberOptions given);
  MemberCore(const MemberCore&) = delete;
  MemberCore& operator=(const MemberCore&) = delete;

  /// Null until the first topology arrives, and without a store.
  Actor* role() const {
    if (primary) return primary.get();
    return replica.get();
  }
  /// Requires a role.
  ShardCopy& copy() const { return primary ? primary->copy() : replica->copy(); }
  bool is_leading() const { return in_sync != nullptr; }
  /// The deposed primary is waiting for its checkpoint to finish.
  bool is_stepping_down() const { return primary && !is_leading(); }
  /// R10: a candidate ignores the primary that it is replacing.
  bool ignores_primary() const { return proposer.is_taking_over() && view.rules.silence; }
  bool has_role_failed() const {
    return (replica && replica->has_failed()) || (primary && primary->has_failed());
  }
  /// The copy is damaged, and its log or its store does not work at all.
  bool is_unreadable() const { return view.health->is_damaged() && (store == nullptr || has_role_failed()); }
  /// This is the registered primary, and a replica without known damage can replace it.
  bool has_successor(TimePoint now) const;

  std::shared_ptr<Store> store;
  MemberOptions options;
  ShardView view;
  Proposer proposer{view};
  PlannedStop stop{view};
  Surveyor surveyor{view};
  SurveyResponder responder{view};
  LeaseGrantor grantor;
  Election election;
  Term term{view};
  MoveBackoff backoff{view};
  OwnCondition condition{view, backoff};
  Handover handover{view, proposer, stop, backoff};
  Repair repair{view};
  SourceCheck sources{view};

  // Only RoleSwitch creates and destroys these.
  std::unique_ptr<ReplicaActor> replica;
  std::unique_ptr<PrimaryActor> primary;
  std::unique_ptr<InSyncSet> in_sync;  // only while the primary leads
};

}  // namespace dkv
