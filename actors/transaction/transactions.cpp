#include "actors/transaction/transactions.hpp"

#include <algorithm>

namespace dkv {

namespace {
// The resolution of all timers, and the longest pause after a refusal.
constexpr Duration kTransactionSweep = 20ms;
// How long the removal of decisions and receipts waits for another write, to share its sync.
constexpr Duration kCleanupDelay = 100ms;
// How long a handover waits for decided transactions. A participant on the same node may be handing over too,
// and its successor hears only a repeated Commit.
constexpr Duration kHandoverGrace = 2 * kStepRepeat + 100ms;
constexpr const char* kHandingOver = "the shard is changing its primary; retry";
}  // namespace

Result<void> Transactions::recover(TimePoint now, Effects& out) {
  const bool locks = std::exchange(has_recovered_, true) ? context_.rules.migration_relocks
                                                         : context_.rules.failover_relocks;
  driver_.forget_lost_slots(out);
  decisions_.forget_lost_slots(out);
  intents_.forget_lost_slots();
  const Topology& topology = *context_.state.topology;
  const Result<TransactionRecords>& records = context_.state.copy.reserved().transactions();
  if (!records) {
    const bool may_exist = topology.shards.size() > 1 || topology.placement != 0;
    return may_exist ? records.error() : Result<void>();
  }
  for (const auto& [key, record] : *records) {
    const SlotId slot{record_slot(key)};
    if (!context_.owns(slot)) continue;
    if (record_kind(key) == RecordKind::intent) {
      const auto intent = decode_intent(record.value);
      if (!intent) return intent.error();
      intents_.adopt(attempt_in(key), {slot, record.version}, *intent, locks, now);
    } else if (record_kind(key) == RecordKind::decision) {
      auto decision = decode_decision(record.value);
      if (!decision) return decision.error();
      decisions_.adopt(attempt_in(key), slot, std::move(*decision), std::nullopt, now);
    }
  }
  return {};
}

// ---- requests

std::optional<WaitFor> Transactions::wait_for_first_attempt(OnceId id) const {
  if (!context_.is_claimed(id)) return std::nullopt;
  return WaitFor{WaitReason::transaction, id.number};
}

void Transactions::begin(ShardCall&& call, TimePoint now, Effects& out) {
  if (!is_handing_over_ && context_.state.copy.reserved().transactions())
    return driver_.begin(std::move(call), now, out);
  const Error error = is_handing_over_ ? Error{Errc::unavailable, kHandingOver}
                                       : context_.state.copy.reserved().transactions().error();
  send_answer(context_.state.self.node, std::move(call), error, out);
}

/// A read that any replica could answer ignores locks, unless it would delete the key as expired.
bool Transactions::must_wait(const rpc::Request& request, std::string_view key, bool writes, TimePoint now) {
  if (!(writes ? context_.rules.writes_wait : context_.rules.reads_wait)) return false;
  if (writes || request.atomic || request.read != ReadMode::replica) return true;
  ShardCopy& copy = context_.state.copy;
  const auto found = copy.records().look_up(key, Store::Check::header);
  return found && copy.clock().is_over(found->expires_ms, now);
}

bool Transactions::is_blocked(const rpc::Request& request, const Operation& operation, TimePoint now) {
  return context_.locks.blocks(operation) && must_wait(request, operation.key, writes(operation), now);
}

std::optional<Response> Transactions::execute(ShardCall& call, TimePoint now, Effects& out) {
  const rpc::Request& request = call->request;
  if (request.type == rpc::Type::scan) return scan(call, now, out);
  const auto waits = [&](const Operation& operation) { return is_blocked(request, operation, now); };
  if (std::ranges::none_of(request.operations, waits))
    return context_.executor.execute(request, now, out, &call.disk);
  Footprint keys = Footprint::of(request.operations);
  const KeyLock* stuck = context_.locks.stuck_lock(keys);
  if (stuck != nullptr && !request.atomic) {
    const auto is_free = [&](const Operation& operation) {
      return stuck_lock_of(request, operation, now) == nullptr;
    };
    if (std::ranges::any_of(request.operations, is_free)) return pass_stuck_keys(call, now, out);
  }
  // T15: transactions on its other keys must not queue behind a request that is stuck.
  enqueue(call, stuck != nullptr ? Footprint{.shared = {stuck->keys().exclusive.front()}} : std::move(keys));
  return std::nullopt;
}

const KeyLock* Transactions::stuck_lock_of(const rpc::Request& request, const Operation& operation,
                                           TimePoint now) {
  if (!is_blocked(request, operation, now)) return nullptr;
  return context_.locks.stuck_lock(Footprint::of({&operation, 1}));
}

/// T15: refuses a plain batch's operations on stuck keys, and executes the others.
std::optional<Response> Transactions::pass_stuck_keys(ShardCall& call, TimePoint now, Effects& out) {
  rpc::Request rest = call->request;
  std::vector<OperationResult> results(rest.operations.size());
  std::vector<std::size_t> indexes;
  bool waits = false;
  for (std::size_t i = 0; i < results.size(); ++i) {
    const Operation& operation = call->request.operations[i];
    if (const KeyLock* stuck = stuck_lock_of(call->request, operation, now)) {
      results[i] = refusal_for(*stuck);
      continue;
    }
    waits = waits || is_blocked(call->request, operation, now);
    rest.operations[indexes.size()] = operation;
    indexes.push_back(i);
  }
  rest.operations.resize(indexes.size());
  if (waits) {
    enqueue(call, Footprint::of(rest.operations));
    return std::nullopt;
  }
  Response response = context_.executor.execute(rest, now, out, &call.disk);
  if (auto* executed = std::get_if<std::vector<OperationResult>>(&response.reply.body)) {
    for (std::size_t i = 0; i < indexes.size(); ++i) results[indexes[i]] = std::move((*executed)[i]);
    *executed = std::move(results);
  }
  return response;
}

OperationResult Transactions::refusal_for(const KeyLock& stuck) const {
  const ShardInfo* home = context_.state.topology->find_shard(stuck.owner().attempt.shard);
  return OperationResult::failed(Errc::unavailable,
                                 "a transaction has locked the key, and waits for " +
                                     (home != nullptr ? "shard " + home->name : "another shard") + "; retry");
}

/// A page ends before the first key that a transaction writes. If that leaves it empty, it waits.
std::optional<Response> Transactions::scan(ShardCall& call, TimePoint now, Effects& out) {
  const rpc::Scan& range = *call->request.scan;
  const auto locked =
      context_.locks.written_key(range.down ? range.to : range.from, range.down ? range.from : range.to,
                                 range.down, [&](std::string_view key) {
                                   const bool is_cold = call->request.read == ReadMode::replica &&
                                                        !context_.state.copy.prefetcher().prepare(
                                                            {}, std::vector{HashedKey(key)}, call.disk);
                                   return is_cold || must_wait(call->request, key, false, now);
                                 });
  if (call.disk.is_pending()) return Response{};
  if (!locked) return context_.executor.execute(call->request, now, out, &call.disk);
  const auto shorter = std::make_shared<rpc::Scan>(range);
  shorter->to = range.down ? *locked + '\0' : *locked;
  rpc::Request request = call->request;
  request.scan = shorter;
  Response response = context_.executor.execute(request, now, out, &call.disk);
  auto* page = std::get_if<rpc::ScanReply>(&response.reply.body);
  if (page == nullptr || !page->ended) return response;
  if (page->items.empty()) {
    // It stays queued for the keys that it has met before, or younger transactions could lock them in turn.
    Footprint keys = call.lock ? call.lock->keys() : Footprint{};
    keys.shared.push_back(*locked);
    enqueue(call, std::move(keys));
    return std::nullopt;
  }
  page->ended = false;
  page->next = shorter->to;
  return response;
}

/// The request keeps its ticket, and younger transactions queue behind it.
void Transactions::enqueue(ShardCall& call, Footprint keys) {
  const LockTicket ticket = call.lock ? call.lock->ticket() : context_.new_ticket();
  const LockOwner owner{LockOwner::Role::request, {.number = ticket.counter}};
  call.lock = std::make_shared<KeyLock>(context_.locks, owner, ticket, std::move(keys));
  if (call.lock->may_run()) context_.locks.notify(owner);  // it has dropped the locks in its way
}

// ---- steps

void Transactions::on_step(NodeId node, TransactionStep&& message, TimePoint now, Effects& out) {
  using Kind = TransactionStep::Kind;
  const Address from{node, Role::member, message.from};
  context_.observe_clock(message.clock);
  if (message.kind == Kind::prepare && (is_handing_over_ || !context_.state.copy.reserved().transactions()))
    return participant_.refuse(from, message.attempt, message.home, out);
  if (is_paused()) return;
  switch (message.kind) {
    case Kind::prepare:
      return participant_.on_prepare(from, std::move(message), now, out);
    case Kind::vote:
      return driver_.on_vote(message, now, out);
    case Kind::confirm:
      return participant_.on_confirm(from, message);
    case Kind::confirmed:
      return driver_.on_confirmed(message, now, out);
    case Kind::commit:
      participant_.forget(message.attempt);
      return intents_.on_commit(from, message, now, out);
    case Kind::applied:
      return decisions_.on_applied(message, now);
    case Kind::abort:
      participant_.forget(message.attempt);
      return intents_.on_abort(message.attempt, now, out);
    case Kind::ask:
    case Kind::wound:
      return driver_.on_ask(from, message, out);
  }
}

void Transactions::on_hold(Effects& out) {
  if (!context_.rules.hold_drops_locks) return;
  driver_.restart_all(out);
  participant_.drop_all(out);
}

// ---- turns

void Transactions::tick(bool is_handing_over, TimePoint now, Effects& out) {
  if (!std::exchange(is_handing_over_, is_handing_over) && is_handing_over) {
    driver_.refuse_all(kHandingOver, out);
    participant_.drop_all(out);
    decisions_.limit_deadlines(now + kHandoverGrace);
  }
  if (size() != 0 && now >= sweep_at_ && !is_paused()) {
    sweep_at_ = now + kTransactionSweep;
    participant_.sweep(now, out);
    intents_.sweep(now, out);
    decisions_.sweep(now, out);
    driver_.sweep(now, out);
  }
  if (!is_paused()) clean_up(now, out);
  while (context_.locks.has_notices()) {
    for (const LockOwner& owner : context_.locks.take_notices()) deliver(owner, now, out);
  }
  if (is_paused()) context_.drop_posted(out);
  last_head_ = context_.state.head.seq;
}

void Transactions::deliver(const LockOwner& owner, TimePoint now, Effects& out) {
  switch (owner.role) {
    case LockOwner::Role::request:
      return context_.host.wake(WaitReason::lock, owner.attempt.number);
    case LockOwner::Role::retry:
      return context_.host.wake(WaitReason::transaction, owner.attempt.number);
    case LockOwner::Role::driver:
      return driver_.on_notice(owner.attempt, now, out);
    case LockOwner::Role::participant:
      return participant_.on_notice(owner.attempt, now, out);
    case LockOwner::Role::intent:
      if (!is_paused()) intents_.on_notice(owner.attempt, now, out);
      return;
  }
}

void Transactions::clean_up(TimePoint now, Effects& out) {
  if (!decisions_.needs_cleanup() && !intents_.needs_cleanup()) return;
  clean_up_at_ = std::min(clean_up_at_, now + kCleanupDelay);
  if (context_.state.head.seq == last_head_ && now < clean_up_at_) return;
  clean_up_at_ = kNever;
  decisions_.clean_up(now, out);
  intents_.clean_up(now, out);
}

TimePoint Transactions::wake_at() const {
  if (context_.locks.has_notices()) return {};
  return size() == 0 || is_paused() ? kNever : sweep_at_;
}

void Transactions::abandon(const std::string& reason, Effects& out) {
  driver_.refuse_all(reason, out);
  decisions_.fail_clients(reason, out);
  participant_.drop_all(out);
}

}  // namespace dkv
