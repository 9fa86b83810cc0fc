#include "actors/transaction/participant.hpp"

#include <algorithm>

#include "actors/flow/price.hpp"

namespace dkv {

void Participant::on_prepare(const Address& from, TransactionStep&& message, TimePoint now, Effects& out) {
  const AttemptId attempt = message.attempt;
  if (const auto known = parts_.find(attempt); known != parts_.end()) {
    if (known->second.vote) post_vote(known->second, now);  // if its lock is lost, Confirm will tell
    return;
  }
  if (intents_.has(attempt) || !admits(message.ticket)) return refuse(from, attempt, message.home, out);
  const auto at = parts_
                      .emplace(attempt, Work{from, std::move(message), now + kAttemptLifetime, kNever,
                                             context_.charge(TransactionContext::Side::participant, 0)})
                      .first;
  Work& work = at->second;
  auto part = peer::decode_part(work.prepare.payload);
  if (!part) return forget(attempt);
  work.part = std::move(*part);
  work.charge.add(price_of(work.part.operations).running);
  work.lock = std::make_unique<KeyLock>(context_.locks, LockOwner{LockOwner::Role::participant, attempt},
                                        work.prepare.ticket, Footprint::of(work.part.operations));
  run(at, now, out);
}

/// A refused attempt restarts with its ticket. The oldest one needs no room, so transactions that each hold
/// memory on some shard cannot keep each other out.
bool Participant::admits(LockTicket ticket) const {
  return context_.has_room(TransactionContext::Side::participant) ||
         std::ranges::all_of(parts_, [&](const auto& one) { return ticket < one.second.prepare.ticket; });
}

void Participant::refuse(const Address& driver, const AttemptId& attempt, SlotId home, Effects& out,
                         LockTicket ticket) {
  TransactionStep refusal = context_.step(TransactionStep::Kind::vote, attempt, home);
  refusal.refused = true;
  refusal.ticket = ticket;
  context_.send(driver, std::move(refusal), out);
}

void Participant::on_notice(const AttemptId& attempt, TimePoint now, Effects& out) {
  const auto at = parts_.find(attempt);
  if (at == parts_.end()) return;
  if (!at->second.vote) return run(at, now, out);
  if (at->second.lock && at->second.lock->is_lost()) parts_.erase(at);
}

void Participant::run(Parts::iterator at, TimePoint now, Effects& out) {
  auto& [attempt, work] = *at;
  const peer::Part& part = work.part;
  if (context_.serves(part.operations, part.ownership)) {
    if (!work.lock->may_run()) {
      if (!work.lock->meets_stuck_lock()) return;
      refuse(work.driver, attempt, work.prepare.home, out, work.prepare.ticket);
      return void(parts_.erase(at));
    }
    const WorkingSet& records = context_.executor.begin(now);
    const OnceId id{work.prepare.version.epoch.value, work.prepare.version.seq.value};
    Plan plan = work.disk.is_pending()
                    ? Plan{}
                    : context_.executor.plan(part.operations, part.indexes, now, out, &work.disk,
                                             decisions_.use_of(id, work.prepare.home));
    if (work.disk.is_pending()) return context_.await_pages({LockOwner::Role::participant, attempt});
    const bool may_succeed_later = (plan.failure == Errc::corrupt && context_.host.awaits_successor()) ||
                                   (plan.failure == Errc::overloaded && records.backpressure());
    if (!may_succeed_later) return vote(at, std::move(plan), records.depends_on(), now, out);
  }
  refuse(work.driver, attempt, work.prepare.home, out);
  parts_.erase(at);
}

/// If no other shard is asked, all locks of the attempt are held at this moment, so it takes effect now and
/// its reads here need no lock.
void Participant::vote(Parts::iterator at, Plan plan, Seq depends_on, TimePoint now, Effects& out) {
  auto& [attempt, work] = *at;
  const PrimaryState& state = context_.state;
  TransactionStep& message =
      work.vote.emplace(context_.step(TransactionStep::Kind::vote, attempt, work.prepare.home));
  const std::unique_ptr<KeyLock> waiter = std::move(work.lock);
  if (plan.failure == Errc::ok && !work.part.is_last) {
    if (Footprint keys = context_.keys_to_hold(waiter->keys(), plan.writes); !keys.empty()) {
      work.lock = std::make_unique<KeyLock>(context_.locks, LockOwner{LockOwner::Role::participant, attempt},
                                            work.prepare.ticket, std::move(keys), KeyLock::State::memory);
      work.ask_at = now + kStepRepeat;
      message.version = {state.epoch, Seq{work.lock->id()}};
    }
  }
  peer::Vote body{std::move(plan.results), {}, bytes_of_writes(plan.writes)};
  work.has_intents = !plan.writes.empty();
  if (work.has_intents) {
    body.intents =
        intents_.log(attempt, work.prepare.home, work.prepare.ticket, std::move(plan.writes), now, out);
    depends_on = state.head.seq;
  }
  work.depends_on = context_.rules.vote_waits ? depends_on : Seq{};
  message.topology_version = state.topology->version;
  message.seen = {state.epoch, std::max(depends_on, state.copy.checkpoints().applied().seq)};
  message.payload = peer::encode(body);
  post_vote(work, now);
  if (!work.lock && !work.has_intents) return void(parts_.erase(at));  // a repeat can be planned again
  work.charge.add(message.payload.size());
}

void Participant::post_vote(Work& work, TimePoint now) {
  if (now < work.may_repeat_at) return;
  work.may_repeat_at = now + transfer_allowance(work.vote->payload.size());
  context_.post(work.driver, TransactionStep(*work.vote), work.depends_on, work.has_intents);
}

void Participant::on_confirm(const Address& from, const TransactionStep& message) {
  const auto part = parts_.extract(message.attempt);
  const bool is_intact = part && part.mapped().vote && part.mapped().lock && !part.mapped().lock->is_lost() &&
                         (part.mapped().vote->version == message.version || !context_.rules.exact_lock);
  TransactionStep confirmed = context_.step(TransactionStep::Kind::confirmed, message.attempt, message.home);
  confirmed.refused = !is_intact;
  context_.post(from, std::move(confirmed), {});
}

void Participant::sweep(TimePoint now, Effects& out) {
  std::erase_if(parts_, [&](const auto& one) { return now >= one.second.lapses_at; });
  for (auto& [attempt, work] : parts_) {
    if (now < work.ask_at || !context_.rules.asks) continue;
    work.ask_at = now + kStepRepeat;
    const SlotId home = work.prepare.home;
    context_.send(context_.primary_of(home), context_.step(TransactionStep::Kind::ask, attempt, home), out);
  }
}

void Participant::drop_all(Effects& out) {
  for (const auto& [attempt, work] : parts_) {
    if (!work.vote) refuse(work.driver, attempt, work.prepare.home, out);
  }
  parts_.clear();
}

}  // namespace dkv
