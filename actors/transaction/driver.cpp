#include "actors/transaction/driver.hpp"

#include <algorithm>

#include "actors/admission/queue_position.hpp"
#include "actors/execution/operations.hpp"
#include "actors/flow/price.hpp"
#include "actors/flow/read_charge.hpp"
#include "messages/peer/transaction.hpp"
#include "messages/text/no_reply.hpp"

namespace dkv {

namespace {
// After this, a decided transaction gets unknown_outcome. The gateway gives up after 5 s.
constexpr Duration kDecidedLifetime = 4s;

/// The code of the operation that has failed, or ok.
Errc failure_in(std::span<const OperationResult> results) {
  Errc failure = Errc::ok;
  for (const OperationResult& result : results) {
    if (!is_answer(result.code) && (failure == Errc::ok || failure == Errc::aborted)) failure = result.code;
  }
  return failure;
}

/// Whether the failure is about the idempotency key, and so about the whole batch. See refuse_reuse().
bool concerns_earlier_use(Errc failure) {
  return failure == Errc::reused || failure == Errc::unknown_outcome;
}
}  // namespace

// ---- beginning

void TransactionDriver::begin(ShardCall&& call, TimePoint now, Effects& out) {
  const rpc::Request& request = call->request;
  if (recall(call, now)) return;
  if (request.read_charge && request.read_charge->is_exhausted())
    return send_answer(context_.state.self.node, std::move(call), request.read_charge->refuse(), out);
  const SlotId home = home_slot(*context_.state.topology, request.operations);
  const OnceId id = rpc::has_writes(request) ? OnceId{request.client_id, request.number} : OnceId{};
  Reservation charge = context_.charge(TransactionContext::Side::home, price_of(request.operations).running);
  context_.claim(id);
  call.lock.reset();  // it may have waited as a batch within this shard
  Transaction transaction{std::move(call), home, id, context_.new_ticket(), now, std::move(charge)};
  start(running_.emplace(new_attempt(), std::move(transaction)).first, now, out);
}

AttemptId TransactionDriver::new_attempt() {
  const PrimaryState& state = context_.state;
  return {state.self.shard, context_.rules.unique_attempts ? state.epoch : Epoch{}, ++last_number_};
}

/// An outcome holds no session, but its versions tell how far each shard must be.
bool TransactionDriver::recall(ShardCall& call, TimePoint now) {
  auto response = context_.executor.recall(call->request, now);
  if (!response) return false;
  if (response->reply.session) {
    const Topology& topology = *context_.state.topology;
    const auto& results = std::get<std::vector<OperationResult>>(response->reply.body);
    auto session = std::make_shared<Session>(*response->reply.session);
    for (std::size_t i = 0; i < results.size(); ++i) {
      const Position version = results[i].version;
      if (call->request.operations[i].is_prefix || version == Position{}) continue;
      const ShardInfo& owner = *topology.find_shard(topology.owner_of(call->request.operations[i].key));
      session->take({version.epoch.value, {{owner.id, std::max(version, Position{owner.gained, {}})}}});
    }
    if (session->topology_version > topology.version) {
      response->reply.body = Error{
          Errc::unknown_outcome,
          "the transaction may have been applied, but this node's topology is older than the result; retry"};
      session.reset();
    }
    response->reply.session = std::move(session);
  }
  context_.host.answer(std::move(call), std::move(*response));
  return true;
}

/// Locks and plans this shard's part, then asks the others. If it cannot yet, a notice or a sweep repeats it.
void TransactionDriver::start(At at, TimePoint now, Effects& out) {
  Transaction& transaction = at->second;
  Attempt& attempt = transaction.attempt;
  const LockOwner owner{LockOwner::Role::driver, at->first};
  if (attempt.parts.empty()) {
    transaction.obstacle = {};
    const auto& operations = transaction.call->request.operations;
    for (BatchPart& part : split_batch(*context_.state.topology, operations)) {
      attempt.parts.push_back({std::move(part)});
      if (attempt.parts.back().shard == context_.state.self.shard && attempt.parts.size() > 1)
        std::swap(attempt.parts.front(), attempt.parts.back());
    }
    attempt.ownership = context_.ownership_for(operations);
    attempt.lock = std::make_unique<KeyLock>(context_.locks, owner, transaction.ticket,
                                             Footprint::of(attempt.parts.front().operations));
  }
  Part& own = attempt.parts.front();
  if (!context_.serves(transaction.home) || !context_.serves(own.operations, attempt.ownership)) {
    attempt = {};
    return;
  }
  if (const auto silent = silent_shard(attempt, now)) {
    probes_.probe(*silent, now, out);
    return pause(transaction, *silent, now);
  }
  if (!attempt.lock->may_run()) {
    if (attempt.lock->meets_stuck_lock()) pause(transaction, context_.state.self.shard, now);
    return;
  }
  const WorkingSet& records = context_.executor.begin(now);
  Plan plan = attempt.disk.is_pending()
                  ? Plan{}
                  : context_.executor.plan(own.operations, own.indexes, now, out, &attempt.disk,
                                           decisions_.use_of(transaction.id, transaction.home));
  if (attempt.disk.is_pending()) return context_.await_pages(owner);
  if (plan.failure == Errc::overloaded && records.backpressure()) {
    attempt = {};  // the next sweep tries again
    transaction.obstacle = context_.state.self.shard;
    return;
  }
  // K3: a put that timed out has left its queue. If the key has become free since, it must queue again.
  if (transaction.call->request.wait && !transaction.call.position && plan.failure == Errc::ok)
    return refuse(at, repeat_reply(transaction.call->request), out);
  attempt.depends_on = records.depends_on();
  if (!take_results(at, own, std::move(plan.results), now, out)) return;
  attempt.written_bytes = bytes_of_writes(plan.writes);
  attempt.writes = std::move(plan.writes);
  attempt.lock->hold(context_.keys_to_hold(attempt.lock->keys()));
  send_steps(at, now, out);
  attempt.probe_at = attempt.repeat_at - kStepRepeat + ShardProbes::kInterval;  // after a large transfer
  decide_if_ready(at, now, out);  // a migration may have left no other part
}

/// Returns false if the transaction has ended with a failure.
bool TransactionDriver::take_results(At at, Part& part, std::vector<OperationResult> results, TimePoint now,
                                     Effects& out) {
  Transaction& transaction = at->second;
  const Errc failure = failure_in(results);
  if (concerns_earlier_use(failure)) {
    fail(at, {std::vector(transaction.call->request.operations.size(), results.front()), failure}, now, out);
    return false;
  }
  for (const OperationResult& result : results) transaction.charge.add(result.value.size());
  part.results = std::move(results);
  Attempt& attempt = transaction.attempt;
  attempt.has_failed = attempt.has_failed || failure != Errc::ok;
  const bool is_refused = failure != Errc::ok && !reveals_state(failure);
  if (!attempt.has_failed || (!is_refused && may_have_run_elsewhere(transaction))) return true;
  fail(at, merge(transaction), now, out);
  return false;
}

/// T10: a condition may fail only because the batch has already run, in another order and so with another
/// home. Only the vote of that shard can tell. Clients that number their writes never change the order.
bool TransactionDriver::may_have_run_elsewhere(const Transaction& transaction) {
  return transaction.id.number > HighestNumbers::kMaxNumber &&
         std::ranges::any_of(transaction.attempt.parts, [](const Part& part) {
           return part.results.empty() && std::ranges::any_of(part.operations, writes);
         });
}

void TransactionDriver::on_notice(const AttemptId& attempt, TimePoint now, Effects& out) {
  const auto at = running_.find(attempt);
  if (at == running_.end()) return;
  const Attempt& current = at->second.attempt;
  if (current.lock && current.lock->is_lost()) return void(restart(at, false, out));
  current.repeat_at == kNever ? start(at, now, out) : decide_if_ready(at, now, out);
}

// ---- votes

/// Prepare to the shards that have not voted. After all votes, Confirm to those that hold a memory lock.
void TransactionDriver::send_steps(At at, TimePoint now, Effects& out) {
  Transaction& transaction = at->second;
  Attempt& attempt = transaction.attempt;
  attempt.repeat_at = now + kStepRepeat;
  const bool may_confirm =
      !context_.rules.confirm_after_votes ||
      std::ranges::none_of(attempt.parts, [](const Part& part) { return part.results.empty(); });
  for (const Part& part : attempt.parts) {
    TransactionStep message = context_.step(TransactionStep::Kind::prepare, at->first, transaction.home);
    if (part.results.empty()) {
      message.ticket = transaction.ticket;
      message.version = {Epoch{transaction.id.client_id}, Seq{transaction.id.number}};
      message.payload = peer::encode(
          peer::Part{attempt.ownership, attempt.parts.size() == 2, part.indexes, part.operations});
      attempt.repeat_at += transfer_allowance(message.payload.size());
    } else if (may_confirm && !part.is_done()) {
      message.kind = TransactionStep::Kind::confirm;
      message.version = part.unconfirmed;
    } else {
      continue;
    }
    context_.send(context_.primary_of(part.shard), std::move(message), out);
  }
}

TransactionDriver::Part* TransactionDriver::part_of(At at, ShardId shard) {
  if (at == running_.end() || at->second.attempt.repeat_at == kNever) return nullptr;
  std::vector<Part>& parts = at->second.attempt.parts;
  const auto part = std::ranges::find(parts, shard, &Part::shard);
  return part == parts.end() ? nullptr : &*part;
}

void TransactionDriver::on_vote(const TransactionStep& message, TimePoint now, Effects& out) {
  on_reply(message.from, now);
  const auto at = running_.find(message.attempt);
  Part* part = part_of(at, message.from);
  if (part == nullptr || !part->results.empty()) return;
  if (message.refused) {
    Transaction& restarted = restart(at, true, out)->second;
    if (message.ticket.counter != 0) pause(restarted, message.from, now);
    return;
  }
  auto vote = peer::decode_vote(message.payload);
  if (!vote || vote->results.size() != part->indexes.size()) return;
  Attempt& attempt = at->second.attempt;
  if (at->second.call->request.session)
    attempt.session.take({message.topology_version, {{message.from, message.seen}}});
  if (!take_results(at, *part, std::move(vote->results), now, out)) return;
  attempt.intents.insert(attempt.intents.end(), vote->intents.begin(), vote->intents.end());
  attempt.written_bytes += vote->written_bytes;
  if (context_.rules.confirms) part->unconfirmed = message.version;
  if (!context_.rules.confirm_after_votes ||
      std::ranges::none_of(attempt.parts, [](const Part& any) { return any.results.empty(); }))
    send_steps(at, now, out);
  decide_if_ready(at, now, out);
}

void TransactionDriver::on_confirmed(const TransactionStep& message, TimePoint now, Effects& out) {
  on_reply(message.from, now);
  const auto at = running_.find(message.attempt);
  Part* part = part_of(at, message.from);
  if (part == nullptr || part->unconfirmed == Position{}) return;
  if (message.refused) return void(restart(at, false, out));
  part->unconfirmed = {};
  decide_if_ready(at, now, out);
}

/// Presumed abort: an attempt that is neither here nor decided never will be. A wound is needless once no
/// other shard can make the attempt wait for a lock.
void TransactionDriver::on_ask(const Address& from, const TransactionStep& message, Effects& out) {
  if (!context_.serves(message.home) || decisions_.has(message.attempt)) return;
  if (const auto at = running_.find(message.attempt); at != running_.end()) {
    const auto may_wait = [&](const Part& part) {
      return part.results.empty() && part.shard != message.from;
    };
    if (message.kind != TransactionStep::Kind::wound ||
        std::ranges::none_of(at->second.attempt.parts, may_wait))
      return;
    if (context_.rules.abort_ends_attempt) return void(restart(at, false, out));
  }
  context_.post(from, context_.step(TransactionStep::Kind::abort, message.attempt, message.home),
                context_.head_if(context_.rules.abort_waits));
}

// ---- deciding

MergedResults TransactionDriver::merge(Transaction& transaction) {
  std::vector<PartResults> parts;
  for (Part& part : transaction.attempt.parts) {
    if (!part.results.empty())
      parts.push_back({part.indexes, std::move(part.results), part.lease_keys.size()});
  }
  return merge_results(transaction.call->request.operations, std::move(parts));
}

void TransactionDriver::decide_if_ready(At at, TimePoint now, Effects& out) {
  Transaction& transaction = at->second;
  Attempt& attempt = transaction.attempt;
  if (attempt.lock->is_lost() || !std::ranges::all_of(attempt.parts, &Part::is_done)) return;
  if (!context_.serves(transaction.home)) return void(restart(at, true, out));
  if (attempt.written_bytes > kMaxTransactionBytes) {
    const Error error = transaction_too_large();
    return fail(at,
                {std::vector(transaction.call->request.operations.size(), failed_result(error)), error.code},
                now, out);
  }
  if (transaction.id || attempt.written_bytes != 0) {
    const bool adds_data = !std::ranges::all_of(attempt.writes, &PlannedWrite::removes);
    const WorkingSet& records = context_.executor.begin(now);
    if (auto error = records.refusal(adds_data, bytes_of_writes(attempt.writes))) {
      if (error->code == Errc::overloaded && records.backpressure()) return void(restart(at, true, out));
      return refuse(at, std::move(*error), out);
    }
  }
  if (attempt.disk.is_pending() || !context_.executor.prepare(attempt.writes, attempt.disk))
    return context_.await_pages({LockOwner::Role::driver, at->first});
  MergedResults merged = merge(transaction);
  if (merged.failure != Errc::ok) return fail(at, std::move(merged), now, out);
  commit(at, std::move(merged.results), now, out);
}

/// The commit point: one frame has this shard's writes, and the decision or the outcome.
void TransactionDriver::commit(At at, std::vector<OperationResult> results, TimePoint now, Effects& out) {
  Transaction& transaction = at->second;
  Attempt& attempt = transaction.attempt;
  const rpc::Request& request = transaction.call->request;
  const PrimaryState& state = context_.state;
  const bool has_intents = !attempt.intents.empty();
  const bool answers_now = !has_intents || (request.answers_early && !request.session);
  attempt.lock.reset();
  context_.state.copy.measures().transaction_commits.add();

  std::vector<WrittenVersion> versions;
  for (std::uint32_t i = 0; i < results.size() && !answers_now; ++i)
    versions.push_back({i, planned_version(i)});
  WorkingSet& records = context_.executor.begin(now);
  context_.executor.stage(attempt.writes, versions);
  fill_versions(results, versions);
  Decision decision{std::move(attempt.intents)};
  if (transaction.id) {
    const Outcome outcome{fingerprint(request.operations), results};
    context_.executor.outcome_space().add(transaction.call->origin.sender, transaction.id, request.operations,
                                          results, now);
    if (answers_now) {
      context_.executor.stage_outcome(transaction.home, transaction.id, outcome, now);
    } else {
      decision = {std::move(decision.intents), transaction.id, encode(outcome)};
    }
  }
  if (has_intents)
    records.put_reserved(records.copy(decision_key(transaction.home, at->first)),
                         records.keep(encode(decision)), 0);
  const bool has_logged = !records.batch().empty();
  records.flush_atomically(out);

  if (answers_now) {
    if (has_intents) decisions_.adopt(at->first, transaction.home, std::move(decision), std::nullopt, now);
    const Seq logged = has_intents ? context_.head_if(context_.rules.answer_waits) : state.head.seq;
    return answer(at, std::move(results), has_logged ? logged : attempt.depends_on, has_logged, now);
  }
  if (request.session) attempt.session.take({state.topology->version, {{state.self.shard, state.head}}});
  decisions_.adopt(at->first, transaction.home, std::move(decision),
                   DecidedCall{std::move(transaction.call), std::move(results), std::move(attempt.session),
                               transaction.began_at + kDecidedLifetime, std::move(transaction.charge)},
                   now);
  erase(at);
}

/// T10: a failed condition is recorded, so that a delayed duplicate cannot succeed after the client saw it.
void TransactionDriver::fail(At at, MergedResults merged, TimePoint now, Effects& out) {
  Transaction& transaction = at->second;
  if (transaction.call.position && merged.failure == Errc::condition_failed) {  // a waiting put was overtaken
    transaction.call.position->keep(now);
    return refuse(at, repeat_reply(transaction.call->request), out);
  }
  const bool leaves_outcome = transaction.id && reveals_state(merged.failure) &&
                              merged.failure != Errc::reused && context_.rules.failure_outcomes;
  if (leaves_outcome) {
    if (!context_.serves(transaction.home)) return void(restart(at, true, out));
    WorkingSet& records = context_.executor.begin(now);
    if (auto error = records.refusal(false, 0)) return refuse(at, std::move(*error), out);
    context_.executor.outcome_space().add(transaction.call->origin.sender, transaction.id,
                                          transaction.call->request.operations, merged.results, now);
    context_.executor.stage_outcome(transaction.home, transaction.id,
                                    {fingerprint(transaction.call->request.operations), merged.results}, now);
    records.flush_atomically(out);
  }
  abort(at, out);
  answer(at, std::move(merged.results),
         leaves_outcome ? context_.state.head.seq : transaction.attempt.depends_on, leaves_outcome, now);
}

void TransactionDriver::answer(At at, std::vector<OperationResult> results, Seq depends_on, bool has_logged,
                               TimePoint now) {
  const PrimaryState& state = context_.state;
  ShardCall& call = at->second.call;
  Response response = context_.executor.respond(call->request, std::move(results), now);
  response.depends_on = depends_on;
  response.has_writes = has_logged;
  if (response.reply.session) {
    Session& session = at->second.attempt.session;
    const Position seen{state.epoch, std::max(depends_on, state.copy.checkpoints().applied().seq)};
    session.take({state.topology->version, {{state.self.shard, seen}}});
    response.reply.session = std::make_shared<const Session>(std::move(session));
  }
  context_.host.answer(std::move(call), std::move(response));
  erase(at);
}

// ---- ending undecided attempts

/// This Abort need not wait for anything, because nobody else could have decided the attempt.
void TransactionDriver::abort(At at, Effects& out) {
  const Attempt& attempt = at->second.attempt;
  for (std::size_t i = 1; i < attempt.parts.size() && attempt.repeat_at != kNever; ++i) {
    context_.send(context_.primary_of(attempt.parts[i].shard),
                  context_.step(TransactionStep::Kind::abort, at->first, at->second.home), out);
  }
}

/// T12: it keeps its ticket. If it `pauses`, it waits for the next sweep.
TransactionDriver::At TransactionDriver::restart(At at, bool pauses, Effects& out) {
  if (at->second.attempt.repeat_at != kNever) context_.state.copy.measures().transaction_restarts.add();
  abort(at, out);
  auto node = running_.extract(at);
  node.key() = new_attempt();
  node.mapped().attempt = {};
  node.mapped().charge.set(price_of(node.mapped().call->request.operations).running);
  if (!pauses) context_.locks.notify({LockOwner::Role::driver, node.key()});
  return running_.insert(std::move(node)).position;
}

/// T15: gives up its locks and its position in their queues. Requires that no Prepare has been sent.
void TransactionDriver::pause(Transaction& transaction, ShardId obstacle, TimePoint now) {
  transaction.attempt = {};
  transaction.obstacle = obstacle;
  transaction.resume_at = now + kStepRepeat;
}

std::optional<ShardId> TransactionDriver::silent_shard(const Attempt& attempt, TimePoint now) const {
  for (const Part& part : attempt.parts) {
    if (!part.is_done() && probes_.is_silent(part.shard, now)) return part.shard;
  }
  return std::nullopt;
}

void TransactionDriver::on_reply(ShardId shard, TimePoint now) {
  if (probes_.is_silent(shard, now)) {
    for (auto& [attempt, transaction] : running_) {
      if (transaction.obstacle == shard) transaction.resume_at = now;
    }
  }
  probes_.on_reply(shard);
}

void TransactionDriver::refuse(At at, rpc::Reply reply, Effects& out) {
  abort(at, out);
  send_reply(context_.state.self.node, std::move(at->second.call), std::move(reply), out);
  erase(at);
}

void TransactionDriver::refuse(At at, Error error, Effects& out) {
  refuse(at, {at->second.call->request.request_id, std::move(error)}, out);
}

void TransactionDriver::erase(At at) {
  context_.release(at->second.id);
  running_.erase(at);
}

std::vector<AttemptId> TransactionDriver::attempts() const {
  std::vector<AttemptId> all;
  all.reserve(running_.size());
  for (const auto& [attempt, transaction] : running_) all.push_back(attempt);
  return all;
}

void TransactionDriver::sweep(TimePoint now, Effects& out) {
  for (const AttemptId& id : attempts()) {
    const auto at = running_.find(id);
    const Attempt& attempt = at->second.attempt;
    if (now >= at->second.began_at + kAttemptLifetime) {
      refuse(at,
             Error{Errc::unavailable, "the transaction waited too long for " + describe_wait(at->second) +
                                          ", and nothing was written; retry"},
             out);
    } else if (attempt.parts.empty()) {
      if (now >= at->second.resume_at) start(at, now, out);
    } else if (now >= attempt.probe_at) {
      tend(at, now, out);
    }
  }
}

/// For an attempt whose answers are late.
void TransactionDriver::tend(At at, TimePoint now, Effects& out) {
  const Attempt& attempt = at->second.attempt;
  for (const Part& part : attempt.parts) {
    if (!part.is_done()) probes_.probe(part.shard, now, out);
  }
  const auto silent = silent_shard(attempt, now);
  if (silent && !std::exchange(at->second.has_met_silence, true))
    return pause(restart(at, true, out)->second, *silent, now);
  if (now >= attempt.repeat_at) send_steps(at, now, out);
}

std::string TransactionDriver::describe_wait(const Transaction& transaction) const {
  const std::vector<Part>& parts = transaction.attempt.parts;
  if (parts.empty() && transaction.obstacle == ShardId{}) return "a migration or a failover";
  const auto late = std::ranges::find_if_not(parts, &Part::is_done);
  const ShardInfo* shard =
      context_.state.topology->find_shard(late == parts.end() ? transaction.obstacle : late->shard);
  return "shard " + (shard != nullptr ? shard : context_.state.shard)->name + " or a lock on it";
}

void TransactionDriver::restart_all(Effects& out) {
  for (const AttemptId& id : attempts()) restart(running_.find(id), false, out);
}

void TransactionDriver::refuse_all(const std::string& reason, Effects& out) {
  while (!running_.empty()) refuse(running_.begin(), Error{Errc::unavailable, reason}, out);
}

void TransactionDriver::forget_lost_slots(Effects& out) {
  const Topology& topology = *context_.state.topology;
  for (const AttemptId& id : attempts()) {
    const auto at = running_.find(id);
    if (context_.owns(at->second.home)) continue;
    const rpc::Request& request = at->second.call->request;
    refuse(at, moved_reply(request, moved_result(topology, home_key(topology, request.operations)).moved),
           out);
  }
}

}  // namespace dkv
