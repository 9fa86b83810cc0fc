// Handles the leases and surveys that the members of a shard exchange. It decides whether this member, in its
// current role and condition, may answer.
#pragma once

#include "actors/member/member_core.hpp"

namespace dkv {

class PeerExchange {
 public:
  explicit PeerExchange(MemberCore& core) : core_(core) {}

  void on_heartbeat(const peer::Heartbeat& message, const Address& from, TimePoint now, Effects& out);
  void on_grant(const peer::LeaseGrant& message, const Address& from, TimePoint now);
  void on_condition(const peer::CopyCondition& message, const Address& from, TimePoint now);
  void on_query(const peer::CopyQuery& message, const Address& from, TimePoint now, Effects& out);
  void on_copy_state(peer::CopyState message, const Address& from);

  /// These return false, and leave the message alone, if it is the role's and not a survey's.
  bool take_epochs(LogEpochs& message, Effects& out);
  bool take_tail_request(const peer::PullRequest& message, const Address& from, Effects& out);
  bool take_tail_read(LogRead& message, Effects& out);
  bool take_tail(const peer::PullReply& message, const Address& from, Effects& out);
  bool take_read_failure(const LogReadFailed& message);

 private:
  MemberCore& core_;
};

}  // namespace dkv
