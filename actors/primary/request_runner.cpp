#include "actors/primary/request_runner.hpp"

#include <algorithm>
#include <utility>

#include "actors/key_lease/lease_queries.hpp"
#include "actors/primary/overtaken_writes.hpp"
#include "actors/verify/range_hash.hpp"
#include "messages/release.hpp"
#include "messages/reserved/outcomes.hpp"
#include "messages/reserved/values.hpp"
#include "messages/text/no_reply.hpp"

namespace dkv {

namespace {
/// The hash covers uncommitted events, so the reply waits for their commit.
Response verify_range(PrimaryState& state, const rpc::Request& request, DiskWait& disk) {
  const auto query = verify::decode_query(request.maintenance->query);
  if (!query) return Response({request.request_id, query.error()});
  if (query->step != verify::Step::read)
    return Response({request.request_id, Error{Errc::unavailable, "this node is now the shard's primary"}});
  const auto answer = verify::hash_range(state.copy, *query, &disk);
  if (!answer) return Response({request.request_id, answer.error()});
  std::string encoded = verify::encode(*answer);
  const std::size_t bytes = encoded.size();
  return Response({request.request_id, rpc::MaintenanceReply{std::move(encoded)}},
                  {.depends_on = state.head.seq, .bytes = bytes});
}

/// Its writes may be held for group commit. Leases and locks are not: their holders count the time.
bool is_plain(const rpc::Request& request) {
  return !request.wait && std::ranges::none_of(request.operations, &Operation::uses_lease);
}
}  // namespace

RequestRunner::RequestRunner(PrimaryCore& core, BackupSource& backups)
    : core_(core),
      backups_(backups),
      transactions_(core.state, core.executor, core.commits, *this, core.options.transactions,
                    core.options.max_owed_bytes),
      admission_(core.state.self.node, *this, core.options.max_owed_bytes, core.state.copy.share(),
                 core.options.connection_order) {
  core.commits.report_removals_to(transactions_.locks());
  core.commits.report_changes_to(waits_);
}

// ---- running

void RequestRunner::submit(CallPtr&& call, TimePoint now, Effects& out) {
  if (call->request.release) return release_outcomes(std::move(call), out);
  admission_.submit(ShardCall(std::move(call)), now, out);
}

/// A release is a hint, so the reply does not wait for its commit, and does not say whether it was logged.
void RequestRunner::release_outcomes(CallPtr call, Effects& out) {
  // A release is a record of slot 0, which may be held.
  if (core_.authority.may_write_any_slot() && !core_.commits.backpressure()) {
    const std::string key = release_key(release_of(call->request));
    core_.commits.append({EventType::remove, key, {}}, out);
  }
  send_answer(core_.state.self.node, std::move(call), rpc::ReleaseReply{}, out);
}

bool RequestRunner::prepare(ShardCall& call, TimePoint now) {
  if (!core_.authority.may_serve()) return true;
  if (call->request.wait) waits_.enqueue(call, now);
  return core_.state.copy.prefetcher().prepare(call->request, call.disk) &&
         (core_.state.quotas == nullptr || core_.quotas.prepare(call->request, call.disk));
}

std::optional<WaitFor> RequestRunner::run(ShardCall& call, TimePoint now, Effects& out) {
  rpc::Request& request = call->request;
  const auto refuse = [&](Errc code, std::string text) {
    return reply_now(call, {request.request_id, Error{code, std::move(text)}}, out);
  };
  if (core_.authority.phase() == Authority::Phase::failed)
    return refuse(Errc::unavailable, "the shard's primary has stopped: " + core_.authority.failure());
  if (!core_.authority.may_serve()) return refuse(Errc::unavailable, "the shard is starting; retry shortly");
  if (core_.authority.is_handing_over() && call.has_waited_for_room)
    return refuse(Errc::unavailable, "the shard is changing its primary; retry");
  if (is_overloaded()) return WaitFor{WaitReason::reply_room};
  if (request.maintenance && request.maintenance->service == rpc::Service::backup) {
    backups_.on_query(std::move(call), core_.commits.visible(), now, out);
    return std::nullopt;
  }
  if (!request.maintenance && core_.migration.must_hold(request)) return WaitFor{WaitReason::slot_hold};
  if (request.wait) {
    if (!core_.authority.may_park())
      return refuse(Errc::unavailable, "the shard's primary is changing or stopping; retry");
    const KeyWaits::Decision decision = decide_wait(call, now);
    if (decision.parks) return decision.parks;
    // It needs the lease, or a deposed primary could keep its clients waiting for ever.
    if (decision.repeats) return reply_later(call, Response(repeat_reply(request)));
  }
  if (core_.state.quotas != nullptr && core_.quotas.must_wait(request, now)) {
    note_versions(call, core_.state.copy.records());
    return WaitFor{WaitReason::quota};
  }
  if (call.noted_versions != 0 && is_overtaken(call, core_.state.copy.records()))
    return refuse(Errc::overloaded, "the key was written while the request waited; retry");
  if (!request.atomic && request.operations.size() == 1 && request.operations.front().attaches()) {
    request.atomic = true;  // its lease may be on another shard. The outcome's key stays the same
    request.number = request.operations.front().number;
  }
  if (request.atomic) {
    if (const auto wait = transactions_.wait_for_first_attempt({request.client_id, request.number}))
      return wait;
  }
  if (core_.executor.outcome_space().refuses(call->origin.sender, request, now))
    return refuse(Errc::overloaded, OutcomeSpace::kRefusal);
  core_.executor.set_sender(call->origin.sender);
  return request.atomic ? run_atomic(call, now, out) : execute(call, now, out);
}

std::optional<WaitFor> RequestRunner::run_atomic(ShardCall& call, TimePoint now, Effects& out) {
  const rpc::Request& request = call->request;
  const bool is_transaction = !is_within(*core_.state.topology, core_.state.self.shard, request.operations);
  if (auto refused = core_.executor.refuse_batch(request, now)) {
    const auto* error = std::get_if<Error>(&refused->body);
    const bool is_congested =
        error != nullptr && error->code == Errc::overloaded && core_.commits.backpressure();
    if (!is_transaction || !is_congested)
      return reply_now(call, std::move(*refused), out);  // else its driver waits
  }
  if (!is_transaction) return execute(call, now, out);
  if (const auto wait = wait_for_room(call)) return wait;
  count_operations(request, rpc::has_writes(request));
  transactions_.begin(std::move(call), now, out);
  return std::nullopt;
}

std::optional<WaitFor> RequestRunner::execute(ShardCall& call, TimePoint now, Effects& out) {
  const rpc::Request& request = call->request;
  if (request.maintenance && request.maintenance->service == rpc::Service::leases)
    return reply_later(call, answer_lease_query(request, now, out));
  if (request.maintenance) return reply_later(call, verify_range(core_.state, request, call.disk));
  if (transactions_.locks().empty()) {
    const Seq before = core_.state.head.seq;
    const ReplyTerms terms = core_.executor.execute(request, call->reply, now, out, &call.disk);
    if (core_.state.head.seq != before && is_plain(request)) core_.commits.allow_hold(before);
    return reply_later(call, terms);
  }
  auto response = transactions_.execute(call, now, out);
  return response ? reply_later(call, std::move(*response)) : Transactions::wait_for_lock(call);
}

Response RequestRunner::answer_lease_query(const rpc::Request& request, TimePoint now, Effects& out) {
  const auto waiting = waits_.waiting_puts();
  return LeaseQueries(core_.state, core_.executor.begin(now), *this, waiting).answer(request, out);
}

void RequestRunner::count_operations(const rpc::Request& request, bool has_writes) {
  ShardMeasures& measures = core_.state.copy.measures();
  (has_writes ? measures.writes : measures.reads).add(std::max<std::size_t>(request.operations.size(), 1));
}

// ---- waiting

KeyWaits::Decision RequestRunner::decide_wait(ShardCall& call, TimePoint now) {
  if (const auto wait = transactions_.wait_for_first_attempt(KeyWaits::id_of(call->request))) return {wait};
  return waits_.decide(call, transactions_.locks().blocks(call->request.operations.front()), now);
}

/// A new transaction does not pass those that wait.
std::optional<WaitFor> RequestRunner::wait_for_room(ShardCall& call) {
  const bool is_next = call.has_waited_for_room || admission_.count(WaitReason::transaction_room) == 0;
  if (is_next && transactions_.has_room()) return std::nullopt;
  call.has_waited_for_room = true;
  call.lock.reset();  // or running transactions could queue behind it
  return WaitFor{WaitReason::transaction_room};
}

bool RequestRunner::admits_waiting_transaction() const {
  return admission_.count(WaitReason::transaction_room) != 0 && transactions_.has_room();
}

bool RequestRunner::is_overloaded() const {
  const std::size_t limit = core_.state.copy.share().waiting.cap(core_.options.max_owed_bytes);
  return core_.commits.unsent_bytes() + std::min(transactions_.bytes(), limit / 2) >= limit;
}

bool RequestRunner::is_held(std::optional<SlotId> slot) const {
  return slot ? core_.migration.is_holding(*slot) : core_.migration.is_holding();
}

void RequestRunner::resume(TimePoint now, Effects& out) {
  while (admits_waiting_transaction() && admission_.run_oldest(WaitReason::transaction_room, now, out))
    continue;
  if (waits_.wake_at() <= now) waits_.tick(now);
  if (admission_.wake_at() <= now) {
    if (core_.authority.is_handing_over())
      admission_.refuse_blocking("the shard is changing its primary; retry", out);
    admission_.resume(now, out);
  }
  core_.state.copy.measures().waiting_requests.set(admission_.count(WaitReason::change));
}

TimePoint RequestRunner::wake_at() const {
  if (admits_waiting_transaction()) return {};
  return std::min({admission_.wake_at(), waits_.wake_at(), transactions_.wake_at()});
}

void RequestRunner::on_pages_loaded(const PagesLoaded& message) {
  core_.state.copy.prefetcher().disk().on_loaded(message);
  admission_.on_pages_loaded(message);
  transactions_.on_pages_loaded();
}

void RequestRunner::on_quota_changed(TimePoint now, Effects& out) {
  core_.quotas.on_changed();
  if (!core_.authority.is_handing_over()) return admission_.release(WaitReason::quota, now, out);
  wake(WaitReason::quota, 0);  // the end of the turn refuses them
}

void RequestRunner::on_hold(Effects& out) {
  transactions_.on_hold(out);
  admission_.wake(WaitReason::change, 0, UINT64_MAX, [this](const ShardCall& call) {
    return core_.options.waits.hold_wakes && core_.migration.must_hold(call->request);
  });
}

void RequestRunner::release_hold(TimePoint now, Effects& out) {
  core_.migration.end_hold();
  admission_.release(WaitReason::slot_hold, now, out);
}

// ---- replying

/// Only for a reply that reveals no data.
std::optional<WaitFor> RequestRunner::reply_now(ShardCall& call, rpc::Reply reply, Effects& out) {
  invite_retry(reply);
  send_reply(core_.state.self.node, std::move(call), std::move(reply), out);
  return std::nullopt;
}

std::optional<WaitFor> RequestRunner::reply_later(ShardCall& call, Response&& response) {
  call->answer(std::move(response.reply));
  return reply_later(call, static_cast<const ReplyTerms&>(response));
}

/// Queues an answered call, unless its reply is void because it waits for the disk.
std::optional<WaitFor> RequestRunner::reply_later(ShardCall& call, ReplyTerms terms) {
  if (call.disk.is_pending()) {
    call->answer({});  // the admission queue does not count its memory
    return WaitFor{WaitReason::disk};
  }
  if (!call->request.maintenance) invite_retry(call->reply);
  if (!core_.options.waits.answer_waits && call->request.wait && !terms.has_writes) terms.depends_on = {};
  if (!call->request.maintenance) count_operations(call->request, terms.has_writes);
  core_.commits.enqueue({std::move(call), terms});
  return std::nullopt;
}

void RequestRunner::answer(CallPtr&& call, Response&& response) {
  invite_retry(response.reply);
  core_.commits.end_hold();
  response.reply.trace = transaction_trace();
  call->answer(std::move(response.reply));
  core_.commits.enqueue({std::move(call), response});
}

/// The earlier attempt that a retry has waited for may still commit.
rpc::Reply RequestRunner::refusal(const rpc::Request& request, WaitReason reason, Error error) const {
  if (reason == WaitReason::transaction) error.code = Errc::unknown_outcome;
  if (reason == WaitReason::reply_room || reason == WaitReason::transaction_room)
    error.code = Errc::overloaded;
  if (reason == WaitReason::lock) {
    const std::vector<LockedKeys> locked = transactions_.status(kNever).locked;  // of any age
    const auto oldest = std::ranges::max_element(locked, {}, &LockedKeys::oldest_ms);
    if (oldest != locked.end()) error.message += ". The oldest lock here waits for shard " + oldest->home;
  }
  return {request.request_id, std::move(error)};
}

bool RequestRunner::awaits_successor() const {
  const auto& health = core_.state.copy.health();
  return (has_successor_ && health.is_damaged()) || health.is_in_doubt();
}

/// An operation that met damage has had no effect, and the next primary can execute it.
void RequestRunner::invite_retry(rpc::Reply& reply) const {
  if (!awaits_successor()) return;
  const auto amend = [this](Errc& code, std::string& message) {
    if (code != Errc::corrupt) return;
    code = Errc::unavailable;
    message = has_successor_ ? "the primary's copy is damaged, and a replica is taking over; retry"
                             : "the primary's disk has failed a read; retry";
  };
  if (auto* error = std::get_if<Error>(&reply.body)) amend(error->code, error->message);
  if (auto* results = std::get_if<std::vector<OperationResult>>(&reply.body)) {
    for (OperationResult& result : *results) amend(result.code, result.message);
  }
}

void RequestRunner::send_replies(TimePoint now, Effects& out) {
  // R25: these may have committed without the dropped replica.
  if (!core_.replies.empty() && core_.state.lacks_copies())
    core_.replies.fail_queued_writes(describe_shortage(*core_.state.topology, *core_.state.shard), out);
  if (core_.authority.may_reply(now)) {  // R7
    core_.replies.send(now, core_.state.copy.checkpoints().is_frozen(), out);
  } else {
    core_.replies.await_lease(now);
  }
  if (admission_.count(WaitReason::reply_room) != 0 && !is_overloaded())
    admission_.wake(WaitReason::reply_room, 0);
}

}  // namespace dkv
