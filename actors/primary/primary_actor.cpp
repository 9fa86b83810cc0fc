#include "actors/primary/primary_actor.hpp"

#include <algorithm>
#include <utility>

#include "actors/execution/lease_operations.hpp"
#include "actors/key_lease/lease_queries.hpp"
#include "actors/primary/overtaken_writes.hpp"
#include "actors/primary/store_time.hpp"
#include "actors/verify/range_hash.hpp"
#include "messages/compat.hpp"
#include "messages/no_reply.hpp"
#include "messages/release.hpp"
#include "messages/reserved/outcomes.hpp"
#include "messages/reserved/values.hpp"

namespace dkv {

namespace {
// How long a commit may stall before the primary counts as stuck: a slow sync plus a network delay.
constexpr Duration kCommitPatience = 500ms;

/// The replica's records, with the rest of its log applied.
PrimaryState inherit_state(Address self, Inheritance& from, const PrimaryOptions& options) {
  PrimaryState state{.self = self,
                     .copy = std::move(from.copy),
                     .topology = from.topology,
                     .shard = from.topology->find_shard(self.shard),
                     .head = from.head,
                     .owner_check = options.moves.owner_check,
                     .enough_copies = options.enough_copies,
                     .lease_rules = options.key_leases,
                     .max_lease_bytes = options.max_owed_bytes};
  for (const FrameBytes& bytes : from.unapplied) {
    const auto frame = decode_frame(*bytes);
    DKV_ASSERT(frame.has_value());  // the replica has checked it
    state.copy.apply(*frame);
  }
  return state;
}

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

/// See ChangesReply::clock_ms.
std::uint64_t clock_for_watches(const PrimaryState& state, TimePoint now) {
  return state.topology->transactions ? state.copy.wall_ms(now) : 0;
}
}  // namespace

PrimaryActor::PrimaryActor(Address self, Inheritance from, PrimaryOptions options, Epoch epoch,
                           std::vector<NodeId> counted, Effects& out)
    : options_(options),
      state_(inherit_state(self, from, options)),
      remark_(std::move(from.remark)),
      replies_(self.node, least_traced(options.slow_request)),
      changes_(self, options.max_recent_bytes, from.head),
      commits_(state_, options_, replies_, changes_, from.durable,
               std::max(from.commit, state_.copy.checkpoints().reached().seq)),
      replicas_(state_, std::move(counted), options.ack_of_process),
      heartbeats_(state_, commits_),
      pulls_(state_, commits_),
      executor_(state_, commits_,
                {options.max_value_bytes, options.keep_outcomes, options.scans_wait, options.outcomes_of_all,
                 options.stored_outcomes, options.outcome_budgets}),
      transactions_(state_, executor_, commits_, *this, options.transactions, options.max_owed_bytes),
      admission_(self.node, *this, options.max_owed_bytes, state_.copy.share(), options.connection_order),
      sweeper_(state_, commits_, options.moves.owner_expires),
      snapshots_(commits_, options.sound_source),
      backups_(state_, commits_, options.history, options.cuts),
      migration_source_(state_, commits_, options.moves),
      migrator_(state_, commits_, options.slots_chunk_bytes, options.moves,
                [this](std::uint64_t bytes) { return node_without_room(bytes); }) {
  state_.copy.measures().led.add();
  commits_.report_removals_to(transactions_.locks());
  commits_.report_leases_to(key_leases_);
  commits_.report_changes_to(waits_);
  begin_epoch(epoch, *state_.shard, out);
}

// ---- life cycle

void PrimaryActor::begin_epoch(Epoch epoch, const ShardInfo& shard, Effects& out) {
  // A log without room for the next event must know what it may delete.
  trim_log(state_.copy.room().is_tight(), out);
  if (epoch <= state_.head.epoch) {
    return fail("the data folder has reached epoch " + std::to_string(state_.head.epoch.value) +
                    ", but the keepers assigned epoch " + std::to_string(epoch.value) +
                    "; the folder belongs to another cluster, or the keepers' folders are out of date",
                out);
  }
  const bool has_gained = shard.gained != Epoch{};
  const std::string gained =
      has_gained ? to_string(SlotsCame{shard.gained, shard.gained_from, shard.gained_upto}) : std::string();
  commits_.begin_epoch(epoch, gained, out);
}

void PrimaryActor::enter(const ShardInfo& shard, Effects& out) {
  if (!is_leading() || !options_.moves.new_epoch) return;
  commits_.seal(out);
  begin_epoch(shard.epoch, shard, out);
}

void PrimaryActor::set_leaving(bool is_leaving) {
  if (!std::exchange(is_leaving_, is_leaving) && is_leaving)
    admission_.wake(WaitReason::change, 0, UINT64_MAX, [](const ShardCall&) { return true; });
}

void PrimaryActor::step_down(const std::string& reason, Effects& out) {
  abandon_pending(reason, out);
  phase_ = Phase::deposed;
}

void PrimaryActor::fail(const std::string& problem, Effects& out) {
  if (phase_ == Phase::failed) return;
  phase_ = Phase::failed;
  problem_ = problem;
  if (!state_.copy.health().is_damaged())  // otherwise the member reports it, and no restart is needed
    state_.log(LogLevel::error, "the primary has stopped: " + problem, out);
  abandon_pending("the shard's primary has stopped: " + problem, out);
}

void PrimaryActor::abandon_pending(const std::string& reason, Effects& out) {
  transactions_.abandon(reason, out);
  admission_.refuse_blocking(reason, out);
  snapshots_.refuse_all(out);
  backups_.abandon(reason, out);
  changes_.refuse_all(out);
  migration_source_.abandon(out);
  admission_.refuse_all(reason, out);
  pulls_.refuse_all(out);
  commits_.abandon(reason, out);
}

void PrimaryActor::handle(TopologyChanged& message, const Address&, TimePoint now, Effects& out) {
  const TopologyPtr before = std::exchange(state_.topology, std::move(message.topology));
  state_.shard = state_.topology->find_shard(state_.self.shard);
  DKV_ASSERT(state_.shard != nullptr);
  if (is_serving()) quotas_.on_topology(now);
  wake(WaitReason::quota, 0);
  if (state_.topology->placement == 0) return;  // no slot has ever moved
  migrator_.on_topology(*before);
  migration_source_.on_topology(*before, out);
  if (is_serving()) recover_transactions(now, out);
  if (migration_source_.is_hold_settled()) release_hold(now, out);
}

// ---- turns

void PrimaryActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  std::visit([&](auto& message) { handle(message, envelope.from, now, out); }, envelope.message);
}

void PrimaryActor::on_turn_end(TimePoint now, Effects& out) {
  if (is_serving()) transactions_.tick(handing_over_, now, out);
  if (is_serving() && !handing_over_) key_leases_.tick(now, out);
  while (admits_waiting_transaction() && admission_.run_oldest(WaitReason::transaction_room, now, out))
    continue;
  waits_.tick(now);
  if (admission_.wake_at() <= now) {
    if (handing_over_) admission_.refuse_blocking("the shard is changing its primary; retry", out);
    admission_.resume(now, out);
  }
  state_.copy.measures().waiting_requests.set(admission_.count(WaitReason::change));
  state_.copy.measures().max_lease_bytes.set(state_.lease_memory_limit());
  if (is_serving() && state_.shard->store == StoreKind::memory)
    state_.copy.room().note_replica_room(replicas_.least_room_in_sync());
  if (is_serving()) write_in_background(now, out);
  if (is_leading()) {
    const Seq limit =
        backups_.check_cuts({commits_.visible(), commits_.answered_locally(), now < lease_until_}, now, out);
    if (needs_sealed_head()) commits_.end_hold();
    if (commits_.has_frames()) commits_.set_awaited(replica_waits_.tick(commits_.durable().seq, now));
    commits_.advance(replicas_.replicated(), limit, now, out);
    if (phase_ == Phase::starting && commits_.commit() >= state_.epoch_start) {
      phase_ = Phase::serving;
      quotas_.on_topology(now);
      recover_transactions(now, out);
    }
    if (is_serving()) feed_readers(now, out);
    if (is_leading()) heartbeats_.tick(now, out);
  }
  if (state_.lacks_copies() &&
      !replies_.empty())  // R25: these may have committed without the dropped replica
    replies_.fail_queued_writes(describe_shortage(*state_.topology, *state_.shard), out);
  if (now < lease_until_) {  // R7
    replies_.send(now, state_.copy.checkpoints().is_frozen(), out);
  } else {
    replies_.await_lease(now);
  }
  if (admission_.count(WaitReason::reply_room) != 0 && !is_overloaded())
    admission_.wake(WaitReason::reply_room, 0);
  if (phase_ == Phase::deposed) {
    state_.copy.store().end_batch();
  } else {
    const bool was_frozen = state_.copy.checkpoints().is_frozen();
    state_.copy.room().disk().set_uncommitted(commits_.in_flight_bytes());
    state_.copy.room().note_low_replicas(replicas_.low_replicas());
    state_.copy.end_turn(commits_.commit(), now, out);
    log_hold_.tick(now);
    // A checkpoint must end where a frame ends.
    if (is_leading() && !was_frozen && state_.copy.checkpoints().is_frozen()) commits_.flush(now, out);
    if (is_serving() && state_.copy.settle_if_idle(now, out))
      trim_log(state_.copy.room().is_low(), out, true);
    if (is_leading() && state_.copy.room().take_trim_due(now)) trim_log(true, out);
  }
}

void PrimaryActor::write_in_background(TimePoint now, Effects& out) {
  const bool has_lease = now < lease_until_;
  lease_grace_.tick(state_.copy.reserved().leases().leases() != 0 && accepts_renewals(now), now);
  const auto is_locked = [this](std::string_view key) {
    return transactions_.locks().defer_expiry(key) || lease_grace_.defers_expiry(key);
  };
  const bool may_expire = has_lease && !migration_source_.is_holding();
  if (!handing_over_) sweeper_.tick(now, may_expire, out, is_locked);
  if (state_.quotas != nullptr) quotas_.tick(now, may_expire && !handing_over_, is_locked, out);
  executor_.outcome_space().expire(now);
  migrator_.tick(now, has_lease && !handing_over_ && !state_.lacks_copies(), out);
  if (!options_.moves.no_timeout && is_hold_overdue(now)) release_hold(now, out);
}

/// A reader is about to name the head, which must then end a frame, or something waits for the last commit.
bool PrimaryActor::needs_sealed_head() const {
  return snapshots_.has_chunk_to_read() || backups_.reads_head() || migration_source_.has_chunk_to_read() ||
         migration_source_.is_holding() || handing_over_ || is_leaving_;
}

/// Transactions, snapshots, backups, watches and migration. See needs_sealed_head().
void PrimaryActor::feed_readers(TimePoint now, Effects& out) {
  const bool has_lease = now < lease_until_;
  commits_.send_committed(Topic::transaction, has_lease, now, out);
  commits_.send_committed(Topic::key_lease, has_lease, now, out);
  if (snapshots_.has_chunk_to_read() && !is_overloaded())
    snapshots_.read_chunk(state_.copy, state_.head, state_.epoch, out);
  commits_.send_committed(Topic::snapshot, has_lease, now, out);
  backups_.tick(now, out);
  commits_.send_committed(Topic::backup, has_lease, now, out);
  const Position visible = commits_.visible();
  changes_.answer(visible, clock_for_watches(state_, now), now, next_token_, out);
  migration_source_.tick(visible, now, next_token_, out);
  commits_.send_committed(Topic::migration, has_lease, now, out);
}

TimePoint PrimaryActor::wake_at() const {
  TimePoint wake = std::min(state_.copy.wake_at(), replies_.wake_at());
  if (is_leading()) wake = std::min({wake, heartbeats_.wake_at(), commits_.wake_at()});
  if (!is_serving()) return wake;
  // Chunks are read one per turn, so the next turn is due at once.
  if ((snapshots_.has_chunk_to_read() && !is_overloaded()) || migration_source_.has_chunk_to_read())
    return {};
  if (admits_waiting_transaction()) return {};
  if (!handing_over_ && lease_until_ != TimePoint{}) wake = std::min(wake, sweeper_.wake_at());
  if (state_.quotas != nullptr) wake = std::min(wake, quotas_.wake_at());
  if (!handing_over_) wake = std::min({wake, key_leases_.wake_at(), lease_grace_.wake_at()});
  return std::min({wake, admission_.wake_at(), waits_.wake_at(), transactions_.wake_at(), changes_.wake_at(),
                   migrator_.wake_at(), backups_.wake_at()});
}

// ---- requests

void PrimaryActor::prefetch(std::span<const rpc::Request* const> requests) {
  if (is_serving()) state_.copy.prefetcher().prefetch(requests);
}

void PrimaryActor::handle(ClientRequest& message, const Address&, TimePoint now, Effects& out) {
  if (message.call->request.release) return release_outcomes(std::move(message.call), out);
  admission_.submit(ShardCall(std::move(message.call)), now, out);
}

/// A release is a hint, so the reply does not wait for its commit, and does not say whether it was logged.
void PrimaryActor::release_outcomes(CallPtr call, Effects& out) {
  // A release is a record of slot 0, which may be held.
  if (is_serving() && !handing_over_ && !migration_source_.is_holding() && !commits_.backpressure()) {
    const std::string key = release_key(release_of(call->request));
    commits_.append({EventType::remove, key, {}}, out);
  }
  send_answer(state_.self.node, std::move(call), rpc::ReleaseReply{}, out);
}

bool PrimaryActor::prepare(ShardCall& call) {
  if (!is_serving()) return true;
  return state_.copy.prefetcher().prepare(call->request, call.disk) &&
         (state_.quotas == nullptr || quotas_.prepare(call->request, call.disk));
}

std::optional<WaitFor> PrimaryActor::run(ShardCall& call, TimePoint now, Effects& out) {
  rpc::Request& request = call->request;
  const auto reply_now = [&](rpc::Reply reply) {
    invite_retry(reply);
    send_reply(state_.self.node, std::move(call), std::move(reply), out);
    return std::nullopt;
  };
  const auto refuse = [&](Errc code, std::string text) {
    return reply_now({request.request_id, Error{code, std::move(text)}});
  };
  if (has_failed()) return refuse(Errc::unavailable, "the shard's primary has stopped: " + problem_);
  if (!is_serving()) return refuse(Errc::unavailable, "the shard is starting; retry shortly");
  if (handing_over_ && call.has_waited_for_room)
    return refuse(Errc::unavailable, "the shard is changing its primary; retry");
  if (is_overloaded()) return WaitFor{WaitReason::reply_room};
  if (request.maintenance && request.maintenance->service == rpc::Service::backup) {
    backups_.on_query(std::move(call), commits_.visible(), now, out);
    return std::nullopt;
  }
  if (!request.maintenance && migration_source_.must_hold(request)) return WaitFor{WaitReason::slot_hold};
  if (request.wait) {
    if (is_leaving_) return refuse(Errc::unavailable, "the shard's primary is changing or stopping; retry");
    const KeyWaits::Decision decision = decide_wait(call, now);
    if (decision.parks) return decision.parks;
    // It needs the lease, or a deposed primary could keep its clients waiting for ever.
    if (decision.repeats) return reply_later(call, Response(repeat_reply(request)));
  }
  if (state_.quotas != nullptr && quotas_.must_wait(request, now)) {
    note_versions(call, state_.copy.records());
    return WaitFor{WaitReason::quota};
  }
  if (call.noted_versions != 0 && is_overtaken(call, state_.copy.records()))
    return refuse(Errc::overloaded, "the key was written while the request waited; retry");
  if (!request.atomic && request.operations.size() == 1 && request.operations.front().attaches()) {
    request.atomic = true;  // its lease may be on another shard. The outcome's key stays the same
    request.number = request.operations.front().number;
  }
  if (request.atomic) {
    if (const auto wait = transactions_.wait_for_first_attempt({request.client_id, request.number}))
      return wait;
  }
  if (executor_.outcome_space().refuses(call->origin.sender, request, now))
    return refuse(Errc::overloaded, OutcomeSpace::kRefusal);
  executor_.set_sender(call->origin.sender);
  if (request.atomic) {
    const bool is_transaction = !is_within(*state_.topology, state_.self.shard, request.operations);
    if (auto refused = executor_.refuse_batch(request, now)) {
      const auto* error = std::get_if<Error>(&refused->body);
      const bool is_congested =
          error != nullptr && error->code == Errc::overloaded && commits_.backpressure();
      if (!is_transaction || !is_congested) return reply_now(std::move(*refused));  // else its driver waits
    }
    if (is_transaction) {
      if (const auto wait = wait_for_room(call)) return wait;
      count_operations(request, rpc::has_writes(request));
      transactions_.begin(std::move(call), now, out);
      return std::nullopt;
    }
  }
  if (request.maintenance && request.maintenance->service == rpc::Service::leases)
    return reply_later(call, answer_lease_query(request, now, out));
  if (request.maintenance) return reply_later(call, verify_range(state_, request, call.disk));
  if (transactions_.locks().empty()) {
    const Seq before = state_.head.seq;
    const ReplyTerms terms = executor_.execute(request, call->reply, now, out, &call.disk);
    if (state_.head.seq != before && is_plain(request)) commits_.allow_hold(before);
    return reply_later(call, terms);
  }
  auto response = transactions_.execute(call, now, out);
  return response ? reply_later(call, std::move(*response)) : Transactions::wait_for_lock(call);
}

KeyWaits::Decision PrimaryActor::decide_wait(ShardCall& call, TimePoint now) {
  if (const auto wait = transactions_.wait_for_first_attempt(KeyWaits::id_of(call->request))) return {wait};
  return waits_.decide(call, transactions_.locks().blocks(call->request.operations.front()), now);
}

std::optional<WaitFor> PrimaryActor::reply_later(ShardCall& call, Response&& response) {
  call->answer(std::move(response.reply));
  return reply_later(call, static_cast<const ReplyTerms&>(response));
}

/// Queues an answered call, unless its reply is void because it waits for the disk.
std::optional<WaitFor> PrimaryActor::reply_later(ShardCall& call, ReplyTerms terms) {
  if (call.disk.is_pending()) {
    call->answer({});  // the admission queue does not count its memory
    return WaitFor{WaitReason::disk};
  }
  if (!call->request.maintenance) invite_retry(call->reply);
  if (!options_.waits.answer_waits && call->request.wait && !terms.has_writes) terms.depends_on = {};
  if (!call->request.maintenance) count_operations(call->request, terms.has_writes);
  commits_.enqueue({std::move(call), terms});
  return std::nullopt;
}

void PrimaryActor::count_operations(const rpc::Request& request, bool has_writes) {
  ShardMeasures& measures = state_.copy.measures();
  (has_writes ? measures.writes : measures.reads).add(std::max<std::size_t>(request.operations.size(), 1));
}

/// The earlier attempt that a retry has waited for may still commit.
rpc::Reply PrimaryActor::refusal(const rpc::Request& request, WaitReason reason, Error error) const {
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

/// An operation that met damage has had no effect, and the next primary can execute it.
void PrimaryActor::invite_retry(rpc::Reply& reply) const {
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

void PrimaryActor::release_hold(TimePoint now, Effects& out) {
  migration_source_.end_hold();
  admission_.release(WaitReason::slot_hold, now, out);
}

bool PrimaryActor::is_overloaded() const {
  const std::size_t limit = state_.copy.share().waiting.cap(options_.max_owed_bytes);
  return commits_.unsent_bytes() + std::min(transactions_.bytes(), limit / 2) >= limit;
}

// ---- transactions

/// A new transaction does not pass those that wait.
std::optional<WaitFor> PrimaryActor::wait_for_room(ShardCall& call) {
  const bool is_next = call.has_waited_for_room || admission_.count(WaitReason::transaction_room) == 0;
  if (is_next && transactions_.has_room()) return std::nullopt;
  call.has_waited_for_room = true;
  call.lock.reset();  // or running transactions could queue behind it
  return WaitFor{WaitReason::transaction_room};
}

bool PrimaryActor::admits_waiting_transaction() const {
  return admission_.count(WaitReason::transaction_room) != 0 && transactions_.has_room();
}

void PrimaryActor::recover_transactions(TimePoint now, Effects& out) {
  if (const auto recovered = transactions_.recover(now, out); !recovered)
    fail("cannot tell which keys are locked by transactions: " + recovered.error().message, out);
}

void PrimaryActor::handle(peer::TransactionStep& message, const Address& from, TimePoint now, Effects& out) {
  if (is_serving()) transactions_.on_step(from.node, std::move(message), now, out);
}

bool PrimaryActor::is_held(std::optional<SlotId> slot) const {
  return slot ? migration_source_.is_holding(*slot) : migration_source_.is_holding();
}

void PrimaryActor::answer(CallPtr&& call, Response&& response) {
  invite_retry(response.reply);
  commits_.end_hold();
  response.reply.trace = transaction_trace();
  call->answer(std::move(response.reply));
  commits_.enqueue({std::move(call), response});
}

void PrimaryActor::wake(WaitReason reason, std::uint64_t subject) { admission_.wake(reason, subject); }

// ---- the leases of keys

void PrimaryActor::handle(peer::KeyLeaseNews& message, const Address&, TimePoint now, Effects&) {
  if (is_serving() && !handing_over_) key_leases_.on_news(message, now);
}

bool PrimaryActor::accepts_renewals(TimePoint now) const {
  return now < lease_until_ && moves(now) && !handing_over_ && !migration_source_.is_holding() &&
         !state_.lacks_copies() && !is_overloaded() && !commits_.backpressure();
}

Response PrimaryActor::answer_lease_query(const rpc::Request& request, TimePoint now, Effects& out) {
  const auto waiting = waits_.waiting_puts();
  return LeaseQueries(state_, executor_.begin(now), *this, waiting).answer(request, out);
}

// ---- quotas

void PrimaryActor::handle(QuotaChanged&, const Address&, TimePoint now, Effects& out) {
  quotas_.on_changed();
  if (!handing_over_) return admission_.release(WaitReason::quota, now, out);
  wake(WaitReason::quota, 0);  // the end of the turn refuses them
}

// ---- the log and the store

void PrimaryActor::handle(Durable& message, const Address&, TimePoint, Effects&) {
  commits_.on_durable(message.last);
}

void PrimaryActor::handle(LogBlocked& message, const Address&, TimePoint, Effects&) {
  commits_.on_log_blocked(message.error);
}

void PrimaryActor::handle(LogFailed& message, const Address&, TimePoint, Effects& out) {
  fail(message.error.message, out);
}

void PrimaryActor::handle(LogRead& message, const Address&, TimePoint now, Effects& out) {
  if (migration_source_.on_log_read(message, commits_.visible(), now, out)) return;
  if (changes_.take(message, commits_.visible(), clock_for_watches(state_, now), out)) return;
  pulls_.on_log_read(message, out);
}

void PrimaryActor::handle(LogReadFailed& message, const Address&, TimePoint, Effects& out) {
  // Once the store has those events, the log gives them up, and its readers start from a snapshot.
  if (message.error.code == Errc::corrupt) state_.copy.checkpoints().request(state_.head.seq);
  if (migration_source_.on_log_read_failed(message, out)) return;
  if (!changes_.take(message, commits_.visible(), out) && !pulls_.on_log_read_failed(message, out)) return;
  if (problem_ != message.error.message)
    state_.log(LogLevel::error, "cannot read the log for a replica or a watch: " + message.error.message,
               out);
  problem_ = message.error.message;
}

void PrimaryActor::handle(PagesLoaded& message, const Address&, TimePoint, Effects&) {
  state_.copy.prefetcher().disk().on_loaded(message);
  admission_.on_pages_loaded(message);
  transactions_.on_pages_loaded();
}

void PrimaryActor::handle(CheckpointWritten& message, const Address&, TimePoint, Effects& out) {
  state_.copy.handle(message, out);
  backups_.on_checkpoint(message.applied.seq);
  trim_log(state_.copy.room().is_low(), out);
}

void PrimaryActor::handle(CheckpointFailed& message, const Address&, TimePoint now, Effects& out) {
  state_.copy.handle(message, now);
  if (state_.copy.checkpoints().failures().is_fatal())
    return fail(state_.copy.checkpoints().failures().last.message, out);
  if (state_.copy.room().is_full()) trim_log(true, out);
}

/// Neither recovery nor a counted replica needs events that are checkpointed and synced everywhere.
void PrimaryActor::trim_log(bool disk_is_full, Effects& out, bool is_idle) {
  const Seq upto =
      std::min({state_.copy.checkpoints().applied().seq, synced_everywhere(), log_hold_.needed_after()});
  // D4: a damaged primary sends no snapshot, so a replica can catch up only from the log.
  const bool keeps_all = state_.copy.health().is_damaged() && !state_.shard->replicas.empty();
  const Seq followed =
      keeps_all ? Seq{} : std::min(migration_source_.log_needed_after(), backups_.log_needed_after());
  out.send(state_.log_address(),
           TrimLog{upto, disk_is_full, followed, is_idle, state_.copy.room().disk().log_tail_bytes()});
}

// ---- peers

void PrimaryActor::handle(peer::ReplicaAck& message, const Address& from, TimePoint now, Effects&) {
  replicas_.on_ack(from.node, message, commits_.published(), now);
}

void PrimaryActor::handle(peer::ReplicaRoom& message, const Address& from, TimePoint now, Effects&) {
  replicas_.on_room_report(from.node, message.bytes, now);
  state_.copy.room().disk().ledger().note_report(from.node, message.headroom, now);
}

void PrimaryActor::handle(peer::PullRequest& message, const Address& from, TimePoint, Effects& out) {
  if (!is_leading()) return pulls_.refuse(from, message, out);
  pulls_.on_request(from, message, next_token_, out);
}

void PrimaryActor::handle(peer::SnapshotRequest& message, const Address& from, TimePoint now, Effects& out) {
  if (!is_serving()) return SnapshotSource::refuse(from, message, out);
  replicas_.on_snapshot_request(from.node, now);
  snapshots_.on_request(from, std::move(message), out);
}

void PrimaryActor::handle(peer::ChangesRequest& message, const Address& from, TimePoint now, Effects& out) {
  // A serving primary has every committed event of its own and earlier epochs, but none of a later one.
  if (!is_serving() || message.from.epoch > state_.epoch)
    return out.send(from, changes_reply(message, peer::PullOutcome::refused));
  changes_.ask(from, std::move(message), now, out);
}

void PrimaryActor::handle(peer::ChangesReply& message, const Address&, TimePoint, Effects& out) {
  backups_.on_changes(message, out);
}

void PrimaryActor::handle(peer::SlotsRequest& message, const Address& from, TimePoint now, Effects& out) {
  if (!is_serving()) return MigrationSource::refuse(from.node, message, out);
  const bool was_holding = migration_source_.is_holding();
  migration_source_.on_request(from.node, std::move(message), !handing_over_, now, out);
  if (!migration_source_.is_holding() || was_holding) return;
  transactions_.on_hold(out);
  admission_.wake(WaitReason::change, 0, UINT64_MAX, [this](const ShardCall& call) {
    return options_.waits.hold_wakes && migration_source_.must_hold(call->request);
  });
}

void PrimaryActor::handle(peer::SlotsReply& message, const Address&, TimePoint now, Effects& out) {
  if (is_serving() && !handing_over_) migrator_.on_reply(message, now, out);
}

NodeId PrimaryActor::node_without_room(std::uint64_t bytes) const {
  if (!commits_.log_problem().empty() || state_.copy.room().for_moves() <= bytes) return state_.self.node;
  return replicas_.replica_without_room(bytes + commits_.in_flight_bytes());
}

// ---- status

bool PrimaryActor::moves(TimePoint now) const {
  if (!is_serving()) return false;
  const Duration stalled = now - commits_.progressed_at();
  if (stalled < kCommitPatience || !commits_.log_problem().empty()) return true;
  // A frame commits only as a whole, so one that is larger than a pull gets more time.
  const std::size_t excess = std::max(commits_.largest_frame_bytes(), kMaxPullBytes) - kMaxPullBytes;
  return stalled < kCommitPatience + time_to_store(excess);
}

bool PrimaryActor::waits_for_own_log() const {
  return commits_.durable() < state_.head && synced_everywhere() == commits_.durable().seq;
}

bool PrimaryActor::waits_for(NodeId node) const {
  return durable_on(node) < commits_.durable().seq && durable_on(node) == synced_everywhere();
}

void PrimaryActor::handle(StatusQuery& message, const Address& from, TimePoint now, Effects& out) {
  out.send(from, StatusReport{message.token, status(now)});
}

const char* PrimaryActor::name_of(Phase phase) {
  switch (phase) {
    case Phase::starting:
      return "starting";
    case Phase::serving:
      return "serving";
    case Phase::failed:
      return "failed";
    case Phase::deposed:
      return "stepping_down";
  }
  return "";
}

MemberStatus PrimaryActor::status(TimePoint now) const {
  MemberStatus status;
  status.shard = state_.self.shard;
  status.shard_name = state_.shard->name;
  status.primary = true;
  status.is_volatile = state_.shard->store == StoreKind::memory;
  status.leased = now < lease_until_;
  if (status.leased && lease_until_ != kNever) status.lease_ms = in_ms(lease_until_ - now);
  status.state = name_of(phase_);
  for (const std::string* problem :
       {&problem_, &commits_.log_problem(), &state_.copy.checkpoints().failures().last.message, &remark_}) {
    if (status.problem.empty()) status.problem = *problem;
  }
  if (is_serving()) {
    report_availability(status);
    for (const std::string& paused :
         {migrator_.problem(now), migration_source_.problem(), lease_memory_problem(state_)}) {
      if (!paused.empty()) status.problem += (status.problem.empty() ? "" : "; ") + paused;
    }
  }
  status.epoch = state_.epoch;
  status.head = state_.head.seq;
  status.durable = commits_.durable().seq;
  status.commit = commits_.commit();
  status.applied = state_.copy.checkpoints().applied().seq;
  const MigrationDestination::Progress migrated = migrator_.progress();
  status.copied_records = migrated.records;
  status.copied_bytes = migrated.bytes;
  compat::set_records_to_migrate(status, migrated.records_left);
  status.replicas = replicas_.status(now);
  if (is_serving()) status.transactions = transactions_.status(now);
  return status;
}

/// Marks a serving primary as ready, or says why it is not.
void PrimaryActor::report_availability(MemberStatus& status) const {
  const auto not_ready = [&](const char* state, const std::string& problem) {
    status.state = state;
    if (status.problem.empty()) status.problem = problem;
  };
  if (handing_over_) {
    return not_ready("handing_over",
                     "handing over to a replica; requests are refused until the keepers confirm it");
  }
  if (!status.leased) {
    return not_ready("no_lease",
                     "no lease from an in-sync replica; requests wait until it responds or is dropped. If "
                     "this lasts, check that a majority of the keepers is running");
  }
  auto refusal = commits_.backpressure();
  if (!refusal) refusal = state_.copy.room().refusal();
  // A full shard stays ready: clients must reach it to read, and to delete.
  status.ready = !refusal || refusal->code != Errc::corrupt;
  if (refusal && (refusal->code == Errc::disk_full || refusal->code == Errc::corrupt)) {
    compat::set_state(status, compat::State::read_only);
    if (status.problem.empty()) status.problem = refusal->message;
    return;
  }
  if (!state_.lacks_copies()) return;
  compat::set_state(status, compat::State::too_few_copies);
  if (!status.problem.empty()) status.problem += "; ";
  status.problem += "writes are refused: " + describe_shortage(*state_.topology, *state_.shard);
}

}  // namespace dkv
