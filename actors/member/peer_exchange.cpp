#include "actors/member/peer_exchange.hpp"

#include <utility>

#include "messages/admin/repair.hpp"

namespace dkv {

void PeerExchange::on_heartbeat(const peer::Heartbeat& message, const Address& from, TimePoint now,
                                Effects& out) {
  core_.view.verdicts->note_heard(from.node, now);
  const bool is_from_later_primary =
      message.epoch > core_.term.epoch() &&
      (core_.view.shard == nullptr || message.epoch >= core_.view.shard->epoch);
  // In any role, to avoid waiting for the log to reopen.
  if (core_.stop.is_active() && is_from_later_primary) {
    core_.stop.on_heartbeat(now);
    core_.grantor.revoke(message, from, out);
  }
  if (!core_.replica || core_.ignores_primary() || !core_.grantor.accept(message, from, now)) return;
  core_.election.restart_timer(now);
  const bool is_stalled = core_.condition.is_stalled(*core_.replica, now) && core_.view.rules.quiet;  // R18
  core_.repair.on_heartbeat(from, now, out);
  core_.condition.report(core_.copy(), *core_.replica, from, now, out);
  if (core_.repair.is_leaving()) {
    core_.grantor.revoke_last(out);
  } else if (!core_.stop.is_active() && !is_stalled) {
    core_.grantor.grant(now, out);
  }
}

void PeerExchange::on_grant(const peer::LeaseGrant& message, const Address& from, TimePoint now) {
  core_.view.verdicts->note_heard(from.node, now);
  if (core_.is_leading()) core_.in_sync->on_grant(from.node, message, now);
}

void PeerExchange::on_condition(const peer::CopyCondition& message, const Address& from, TimePoint now) {
  if (!core_.is_leading()) return;
  core_.backoff.learn(message.given_up, message.moves, now);
  core_.in_sync->policy().on_condition(from.node, message, now);
}

void PeerExchange::on_query(const peer::CopyQuery& message, const Address& from, TimePoint now,
                            Effects& out) {
  // C1: a damaged copy is no reason to remove another.
  if (message.request >= peer::kStewardRequests && core_.repair.is_wanted() &&
      core_.view.rules.sound_confirms)
    return;
  if (core_.is_unreadable()) {
    if (core_.view.shard != nullptr) core_.responder.answer_as_unreadable({from, message}, out);
    return;
  }
  if (core_.replica) core_.responder.answer_as_replica({from, message}, *core_.replica, now, out);
  // R18: a primary that cannot serve must not keep another member from leading.
  if (core_.is_leading() && !core_.term.is_deposed() && !core_.primary->has_failed() &&
      !core_.term.is_stuck(now)) {
    const bool is_scrubbing =
        (message.request & kAsksForScrub) != 0 && !core_.sources.may_stay_alone(now, out);
    core_.responder.answer_as_primary({from, message}, is_scrubbing, out);
  }
}

void PeerExchange::on_copy_state(peer::CopyState message, const Address& from) {
  core_.repair.on_copy_state(from.node, message);
  core_.surveyor.on_answer(from.node, std::move(message));
}

bool PeerExchange::take_epochs(LogEpochs& message, Effects& out) {
  if (message.token < kSurveyToken) return false;
  if (core_.replica) message.epochs = core_.replica->history(std::move(message.epochs));
  if (message.token == kSurveyToken) {
    core_.surveyor.on_local_epochs(std::move(message.epochs));
  } else if (core_.replica) {
    core_.responder.on_epochs(std::move(message), core_.replica->commit(), out);
  }
  return true;
}

bool PeerExchange::take_tail_request(const peer::PullRequest& message, const Address& from, Effects& out) {
  if ((message.request & kTailRequest) == 0) return false;
  if (core_.replica) core_.responder.read_tail(from, message, *core_.replica, out);
  return true;
}

bool PeerExchange::take_tail_read(LogRead& message, Effects& out) {
  if (message.token < kSurveyToken) return false;
  if (core_.replica) core_.responder.on_tail_read(std::move(message), core_.replica->commit(), out);
  return true;
}

bool PeerExchange::take_tail(const peer::PullReply& message, const Address& from, Effects& out) {
  if ((message.request & kTailRequest) == 0) return false;
  if (core_.replica && !core_.proposer.pending() &&
      core_.surveyor.tail().accepts(message, core_.replica->head()) &&
      core_.replica->append_tail(message.frames, out)) {
    core_.view.log(LogLevel::info,
                   "fetched the end of the log from " + core_.view.node_name(from.node) + ", up to " +
                       to_string(core_.replica->head()),
                   out);
  }
  return true;
}

bool PeerExchange::take_read_failure(const LogReadFailed& message) {
  if (message.token < kSurveyToken) return false;
  core_.responder.on_read_failed(message.token);
  return true;
}

}  // namespace dkv
