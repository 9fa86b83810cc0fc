// Answers replicas that have missed frames: from the commit queue if the frames are still there, and
// otherwise from the log.
#pragma once

#include <cstdint>
#include <map>

#include "actors/execution/primary_state.hpp"
#include "actors/primary/commit_queue.hpp"
#include "messages/peer/peer.hpp"

namespace dkv {

class PullServer {
 public:
  PullServer(const PrimaryState& state, const CommitQueue& commits, SafetyRule keep_migrated)
      : state_(state), commits_(commits), keep_migrated_(keep_migrated) {}

  /// Ignores a repeat of a request that is being read. Refuses a replica that has seen a later epoch (R4),
  /// and requests beyond the limit. `next_token` numbers all of the primary's log reads.
  void on_request(const Address& from, const peer::PullRequest& request, std::uint64_t& next_token,
                  Effects& out);
  /// Both return false if the read was not started here.
  bool on_log_read(LogRead& read, Effects& out);
  bool on_log_read_failed(const LogReadFailed& failure, Effects& out);

  void refuse(const Address& from, const peer::PullRequest& request, Effects& out) const;
  void refuse_all(Effects& out);

 private:
  struct Pull {
    Address from;
    peer::PullRequest request;
  };

  peer::PullReply reply_to(const peer::PullRequest& request, peer::PullOutcome outcome) const;
  bool may_hold_migrated_records(NodeId replica, const peer::PullRequest& request) const;

  const PrimaryState& state_;
  const CommitQueue& commits_;
  SafetyRule keep_migrated_;
  std::map<std::uint64_t, Pull> reading_;  // by token
};

}  // namespace dkv
