#include "actors/member/member_actor.hpp"

#include <algorithm>
#include <string>
#include <type_traits>
#include <utility>

#include "actors/reply.hpp"
#include "actors/runtime/disk_faults.hpp"
#include "messages/compat.hpp"
#include "messages/no_reply.hpp"
#include "messages/repair.hpp"
#include "messages/verify.hpp"
#include "topology/last_moves.hpp"

namespace dkv {

namespace {
// How late a busy member may notice what no message or timer announces, such as another shard's verdict.
constexpr Duration kSteadyReviewInterval = 10ms;

/// The messages of ordinary reads and writes.
template <class Kind>
constexpr bool kIsTraffic =
    kIsAlternative<Kind, std::variant<ClientRequest, EventFrame, Durable, peer::ReplicaAck, RoundEnded>>;
}  // namespace

MemberActor::MemberActor(Address self, std::shared_ptr<Store> store, MemberOptions options)
    : store_(std::move(store)),
      options_(std::move(options)),
      view_{self,           options_.process,     options_.incarnation, options_.timing,
            options_.rules, options_.copy.health, options_.verdicts,    options_.routers,
            options_.node_process},
      grantor_(view_, *options_.copy.clock),
      election_(view_, grantor_, stop_, proposer_, surveyor_,
                ElectionTimer(view_, *options_.copy.clock, options_.lets_others_go_first)) {}

void MemberActor::on_start(TimePoint now, Effects& out) {
  view_.started_at = now;
  election_.restart_timer(now);
  out.send({view_.self.node, Role::registrar, {}}, Listen{});
}

Actor* MemberActor::role() const {
  if (primary_) return primary_.get();
  return replica_.get();
}

void MemberActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  const auto consumes = [&]<class Kind>(Kind& message) {
    if constexpr (!kIsTraffic<Kind>) steady_until_ = {};
    return handle(message, envelope.from, now, out);
  };
  if (std::visit(consumes, envelope.message) || role() == nullptr) return;
  role()->on_message(std::move(envelope), now, out);
}

void MemberActor::prefetch(std::span<const rpc::Request* const> requests) {
  if (role() != nullptr) role()->prefetch(requests);
}

template <class Other>
bool MemberActor::handle(Other&, const Address&, TimePoint, Effects&) {
  constexpr bool kFromPrimary = std::is_same_v<Other, EventFrame> || std::is_same_v<Other, peer::PullReply> ||
                                std::is_same_v<Other, peer::SnapshotReply>;
  return kFromPrimary && ignores_primary();
}

void MemberActor::on_wake(TimePoint now, Effects& out) {
  steady_until_ = {};
  if (role() != nullptr && role()->wake_at() <= now) role()->on_wake(now, out);
}

TimePoint MemberActor::wake_at() const {
  if (view_.health->faults().is_closed()) return kNever;
  TimePoint wake = role() == nullptr ? kNever : role()->wake_at();
  if (is_leading()) wake = std::min({wake, term_.wake_at(), in_sync_->policy().wake_at()});
  if (replica_ && !repair_.is_released()) wake = std::min(wake, election_.wake_at(*replica_));
  return std::min(wake, repair_.wake_at());
}

void MemberActor::on_turn_end(TimePoint now, Effects& out) {
  if (is_review_due(now)) {
    review(now, out);
    if (role() == nullptr) return;
  } else {
    time_sync(now);
    if (is_leading()) in_sync_->policy().tick(now, out);  // it times each copy's syncs
  }
  compactions_.tick(copy(), now, out);
  estimates_.tick(copy(), now, out);
  role()->on_turn_end(now, out);
  if (is_leading()) propose_migration_step(now, out);
  if (replica_ && replica_->is_level()) surveyor_.mark_complete();
  if (is_stepping_down() && !primary_->copy().checkpoints().is_writing()) become_replica(now, out);
}

void MemberActor::review(TimePoint now, Effects& out) {
  steady_until_ = {};
  if (tick_disk_faults(now, out)) return;
  if (view_.shard != nullptr) tick_repair(now, out);
  if (role() == nullptr) return;
  if (is_leading() && term_.is_deposed()) step_down(now, out);
  time_sync(now);
  condition_.tick(copy(), replica_.get(), now);
  view_.fitness = view_.fitness_of(view_.self.node, condition_.get(), now);
  if (replica_ && !repair_.is_released()) {
    const auto mandate = election_.tick(*replica_, now, out);
    if (mandate && (!view_.rules.keep_moved || replica_->prepare_to_lead(now, out)))
      become_primary(*mandate, now, out);
  }
  if (is_leading()) tick_primary(now, out);
  if (is_steady(now)) steady_until_ = now + kSteadyReviewInterval;
}

bool MemberActor::is_steady(TimePoint now) const {
  if (proposer_.pending() || stop_.is_active() || handover_.is_active() || surveyor_.is_active() ||
      repair_.is_wanted() || view_.fitness != Fitness::sound)
    return false;
  if (replica_) return replica_->is_level() && view_.is_in_sync(view_.self.node);
  return is_leading() && in_sync_->is_serving(now) &&
         view_.shard->in_sync.size() == view_.shard->replicas.size();
}

/// Even ordinary traffic can reveal damage, or a copy that has lost writes (R24).
bool MemberActor::is_review_due(TimePoint now) const {
  if (now >= steady_until_ || view_.health->is_damaged()) return true;
  if (replica_) return replica_->is_contradicted();
  return std::ranges::any_of(view_.shard->in_sync, [&](NodeId node) { return primary_->went_back(node); });
}

void MemberActor::time_sync(TimePoint now) {
  if (replica_) condition_.time_sync(replica_->log().durable().seq, replica_->head().seq, now);
  if (primary_) condition_.time_sync(primary_->durable(), primary_->published().seq, now);
}

// ---- roles

/// The whole log is kept, and is committed in the new epoch.
void MemberActor::become_primary(const Election::Mandate& mandate, TimePoint now, Effects& out) {
  options_.copy.clock->lead();
  term_.begin(mandate.epoch, mandate.serves_from, now);
  Inheritance all = replica_->hand_over(out);
  if (mandate.restarts_empty) all.remark = "restarted empty: all replicas of this volatile shard were lost";
  replica_.reset();
  responder_.clear();
  sources_.begin_term();
  view_.health->set_salvaged(false);
  surveyor_.cancel();
  surveyor_.mark_complete();
  view_.log(LogLevel::info,
            "became primary in epoch " + std::to_string(mandate.epoch.value) + ", at log position " +
                to_string(all.head),
            out);
  primary_ = std::make_unique<PrimaryActor>(view_.self, std::move(all), options_.primary, mandate.epoch,
                                            view_.shard->in_sync, out, mandate.name);
  in_sync_ = std::make_unique<InSyncSet>(view_, term_, sources_, proposer_, *primary_, condition_, backoff_);
}

void MemberActor::tick_primary(TimePoint now, Effects& out) {
  in_sync_->policy().tick(now, out);
  if (view_.verdicts->is_own_network_bad(now)) backoff_.restart_calm(now);
  if (primary_->has_failed()) return;  // R18: without heartbeats, a replica takes over
  if (in_sync_->is_serving(now) || in_sync_->awaits_slow_disk(now)) term_.note_progress(now);
  term_.set_quiet(in_sync_->policy().is_quiet(), now);
  term_.tick(now, out);
  // A stopping primary must not become the only copy that can lead. If it is, it still admits one.
  if (!stop_.is_active() || view_.shard->in_sync.empty() || stop_.live_successor(*in_sync_, now))
    in_sync_->review(now, out);
  handover_.tick(*in_sync_, now, out);
  primary_->set_lease(in_sync_->lease_ends_at(now));
  primary_->set_handing_over(handover_.is_active());
  primary_->set_leaving(handover_.is_active() || stop_.is_active());
  primary_->set_refusing(refusal_of({}, now).has_value());
  primary_->set_has_successor(in_sync_->has_sound_replica(now));
}

void MemberActor::propose_migration_step(TimePoint now, Effects& out) {
  if (proposer_.pending() || handover_.is_active() || stop_.is_active() || in_sync_->policy().is_quiet())
    return;
  // M3: any change of the source's state invalidates the destination's proposal.
  if (primary_->is_hold_overdue(now))
    return proposer_.propose(Proposal::Kind::resume_slots, view_.self.node, *view_.shard, out);
  const auto arrived = primary_->arrived();
  if (!arrived) return;
  // M1: the change names the states of both shards, so this node must have learned the source's.
  const ShardInfo* source = view_.topology->find_shard(arrived->from);
  const bool is_exact = options_.primary.moves.exact_change;
  if (source == nullptr || (source->change != arrived->change && is_exact)) return;
  TopologyChange change;
  change.owners = OwnerEdit{view_.topology->placement, source->id, view_.self.shard, arrived->last,
                            Position{term_.epoch(), primary_->committed()}, arrived->epochs};
  if (is_exact) change.shards.push_back({source->change, *source, false});
  proposer_.propose(Proposal::Kind::acquire_slots, view_.self.node, *view_.shard, out, std::move(change));
}

void MemberActor::step_down(TimePoint now, Effects& out) {
  if (in_sync_->policy().is_quiet()) backoff_.note_move(term_.epoch(), now);
  const std::string reason = view_.is_superseded             ? "the register has been rebuilt"
                             : view_.is_registered_primary() ? "the shard has entered a new epoch"
                                                             : "another node is the shard's primary now";
  view_.log(LogLevel::warning, "stepping down: " + reason, out);
  primary_->step_down(reason + "; retry", out);
  in_sync_.reset();
  handover_.cancel(reason, out);
}

/// The primary's memory holds uncommitted writes, so the copy is rebuilt from the log.
void MemberActor::become_replica(TimePoint now, Effects& out) {
  options_.copy.clock->follow();
  ++demotions_;
  primary_.reset();
  replica_ = std::make_unique<ReplicaActor>(view_.self, store_, options_.copy, options_.replica);
  replica_->on_message({view_.self, view_.self, TopologyChanged{view_.topology}}, now, out);
  election_.restart_timer(now);
}

// ---- the register

bool MemberActor::handle(TopologyChanged& message, const Address&, TimePoint now, Effects& out) {
  learn(message.topology, now, out);
  return true;
}

bool MemberActor::handle(RegisterReach& message, const Address&, TimePoint now, Effects&) {
  if (std::exchange(view_.isolated, message.isolated) && !message.isolated) view_.connected_since = now;
  view_.is_superseded = message.is_superseded;
  return true;
}

bool MemberActor::handle(ChangeSettled& message, const Address&, TimePoint now, Effects& out) {
  using Kind = Proposal::Kind;
  const auto proposal = proposer_.settle(message.change);
  if (!proposal) return true;
  const Kind kind = proposal->kind;
  if (kind == Kind::begin || kind == Kind::take_over || kind == Kind::force)
    election_.on_settled(message, now);
  if (is_leading() && (kind == Kind::drop || kind == Kind::admit)) in_sync_->on_settled(proposal->node);
  if (kind == Kind::admit && message.outcome == ChangeOutcome::chosen)
    view_.log(LogLevel::info, "replica " + view_.node_name(proposal->node) + " is in sync", out);
  if (message.outcome == ChangeOutcome::refused)
    view_.log(LogLevel::error, "topology change rejected: " + message.error.message, out);
  if (message.topology) learn(message.topology, now, out);
  if (kind == Kind::hand_over || (kind == Kind::drop && message.outcome == ChangeOutcome::chosen)) term_.resume(now);
  if (kind == Kind::hand_over) {
    term_.note_progress(now);  // the pause was deliberate
    handover_.on_settled(now, out);
  }
  if (kind == Kind::force) election_.report_forced(message.outcome, *replica_, out);
  return true;
}

void MemberActor::learn(const TopologyPtr& newer, TimePoint now, Effects& out) {
  if (view_.topology && newer->version < view_.topology->version) return;
  const Address& self = view_.self;
  const ShardInfo* shard = newer->find_shard(self.shard);
  // After a rollback, even a removed shard can return.
  const bool was_member = std::exchange(is_member_, shard != nullptr && is_member(*shard, self.node));
  if (shard == nullptr) return;  // it was removed, and the node will stop this actor
  const TopologyPtr older = std::exchange(view_.topology, newer);  // keeps `before` alive
  const ShardInfo* before = std::exchange(view_.shard, shard);
  options_.primary.history->add({shard->epoch, shard->change});
  if (!was_member && is_member_) view_.tell_routers(MemberStarted{newer->version}, out);
  election_.on_topology(before, now);
  handover_.on_topology(before);
  backoff_.on_topology(before, now);
  repair_.on_topology();
  if (store_ == nullptr) return;
  if (newer->resilience) store_->enable_head_checksums();
  store_->set_compression(newer->compression && newer->format_9);
  if (role() == nullptr)
    replica_ = std::make_unique<ReplicaActor>(self, store_, options_.copy, options_.replica);
  // M5: only the leading process can acquire slots, so the epoch that began with them is its own.
  // N8: unless its folder was rolled back since, and it was an earlier process.
  if (is_leading() && view_.is_registered_primary() && shard->epoch == shard->gained &&
      shard->epoch > term_.epoch() &&
      (!view_.rules.own_move ||
       has_same_moves(*newer, self.shard, primary_->published(), copy().reserved().epochs()))) {
    term_.advance(shard->epoch, now);
    primary_->enter(*shard, out);
  }
  if (!proposer_.is_taking_over()) role()->on_message({self, self, TopologyChanged{newer}}, now, out);
  if (is_leading()) in_sync_->update_counted();
}

// ---- leases

bool MemberActor::handle(peer::Heartbeat& message, const Address& from, TimePoint now, Effects& out) {
  view_.verdicts->note_heard(from.node, now);
  const bool is_from_later_primary =
      message.epoch > term_.epoch() && (view_.shard == nullptr || message.epoch >= view_.shard->epoch);
  if (stop_.is_active() && is_from_later_primary) {  // in any role, to avoid waiting for the log to reopen
    stop_.on_heartbeat(now);
    grantor_.revoke(message, from, out);
  }
  if (!replica_ || ignores_primary() || !grantor_.accept(message, from, now)) return true;
  election_.restart_timer(now);
  const bool is_stalled = condition_.is_stalled(*replica_, now) && view_.rules.quiet;  // R18
  repair_.on_heartbeat(from, now, out);
  // The disk may have recovered since the last turn.
  if (condition_.get().is_slow) condition_.tick(copy(), replica_.get(), now);
  condition_.report(from, out);
  if (repair_.is_leaving()) {
    grantor_.revoke_last(out);
  } else if (!stop_.is_active() && !is_stalled) {
    grantor_.grant(now, out);
  }
  return true;
}

bool MemberActor::handle(peer::LeaseGrant& message, const Address& from, TimePoint now, Effects&) {
  view_.verdicts->note_heard(from.node, now);
  if (is_leading()) in_sync_->on_grant(from.node, message, now);
  return true;
}

bool MemberActor::handle(peer::CopyCondition& message, const Address& from, TimePoint now, Effects&) {
  if (!is_leading()) return true;
  backoff_.learn(message.given_up, message.moves, now);
  in_sync_->policy().on_condition(from.node, message, now);
  return true;
}

bool MemberActor::handle(peer::ReplicaAck& message, const Address& from, TimePoint now, Effects&) {
  return is_leading() && !in_sync_->on_ack(from.node, message, now);
}

// ---- surveys

bool MemberActor::handle(peer::CopyQuery& message, const Address& from, TimePoint now, Effects& out) {
  // C1: a damaged copy is no reason to remove another.
  if (message.request >= peer::kStewardRequests && repair_.is_wanted() && view_.rules.sound_confirms)
    return true;
  if (is_unreadable()) {
    if (view_.shard != nullptr) responder_.answer_as_unreadable({from, message}, out);
    return true;
  }
  if (replica_) responder_.answer_as_replica({from, message}, *replica_, now, out);
  // R18: a primary that cannot serve must not keep another member from leading.
  if (is_leading() && !term_.is_deposed() && !primary_->has_failed() && !term_.is_stuck(now)) {
    const bool is_scrubbing = (message.request & kAsksForScrub) != 0 && !sources_.may_stay_alone(now, out);
    responder_.answer_as_primary({from, message}, is_scrubbing, out);
  }
  return true;
}

bool MemberActor::handle(peer::CopyState& message, const Address& from, TimePoint, Effects&) {
  repair_.on_copy_state(from.node, message);
  surveyor_.on_answer(from.node, std::move(message));
  return true;
}

bool MemberActor::handle(LogEpochs& message, const Address&, TimePoint, Effects& out) {
  if (message.token < kSurveyToken) return false;
  if (replica_) message.epochs = replica_->history(std::move(message.epochs));
  if (message.token == kSurveyToken) {
    surveyor_.on_local_epochs(std::move(message.epochs));
  } else if (replica_) {
    responder_.on_epochs(std::move(message), replica_->commit(), out);
  }
  return true;
}

bool MemberActor::handle(LogReadFailed& message, const Address&, TimePoint, Effects&) {
  if (message.token < kSurveyToken) return false;
  responder_.on_read_failed(message.token);
  return true;
}

// ---- damage

bool MemberActor::handle(LogFailed& message, const Address&, TimePoint, Effects&) {
  // No marker: the log is read again at every start.
  if (message.error.code == Errc::corrupt) view_.health->note_damage(message.error.message, false);
  if (message.error.code == Errc::io_error) has_io_error_ = true;
  return false;
}

bool MemberActor::handle(ImportFailed& message, const Address&, TimePoint, Effects&) {
  if (message.error.code == Errc::corrupt) view_.health->note_damage(message.error.message);
  return false;
}

bool MemberActor::handle(StoreDamaged& message, const Address&, TimePoint, Effects&) {
  view_.health->note_damage(message.error.message);
  return true;
}

bool MemberActor::handle(StoreScrubbed& message, const Address&, TimePoint now, Effects&) {
  sources_.on_scrubbed(message.token, now);
  return true;
}

bool MemberActor::handle(peer::DamageReport& message, const Address& from, TimePoint now, Effects&) {
  if (view_.shard != nullptr && is_member(*view_.shard, from.node))
    sources_.on_report(from.node, message, now);
  return true;
}

bool MemberActor::handle(peer::SourceChecked& message, const Address& from, TimePoint, Effects&) {
  repair_.on_checked(from.node, message);
  return true;
}

void MemberActor::tick_repair(TimePoint now, Effects& out) {
  if (replica_ && repair_.is_outdated_salvage() && !proposer_.pending()) {
    view_.health->note_damage("it was salvaged while it was out of sync, so it may lack acknowledged writes",
                              false);
    replica_.reset();
    store_.reset();
  }
  const bool serves = is_leading() && !term_.is_deposed() && in_sync_->is_serving(now);
  const bool follows =
      replica_ && replica_->is_level() && !view_.is_registered_primary() && view_.is_eligible();
  const bool is_outdated = replica_ && repair_.keeps_outdated_copy(*replica_);
  sources_.tick(serves || (follows && !repair_.is_wanted()) || is_outdated, now, out);
  repair_.observe(replica_.get(), now);
  const bool was_leaving = repair_.is_leaving();
  const bool is_at_rest = !primary_ && !proposer_.pending() && !stop_.is_active();
  repair_.tick(is_at_rest && (!replica_ || replica_->accepts_primary()), now, out);
  if (replica_ && view_.rules.keep_old) replica_->limit_overwrite_to(repair_.overwrite_epoch());
  if (repair_.is_leaving() && !was_leaving) grantor_.revoke_last(out);
}

bool MemberActor::is_unreadable() const {
  return view_.health->is_damaged() &&
         (store_ == nullptr || (replica_ && replica_->has_failed()) || (primary_ && primary_->has_failed()));
}

bool MemberActor::has_successor(TimePoint now) const {
  if (view_.shard == nullptr || !view_.is_registered_primary()) return false;
  if (is_leading() && !primary_->has_failed()) return in_sync_->has_sound_replica(now);
  return std::ranges::any_of(view_.shard->in_sync,
                             [&](NodeId node) { return !sources_.is_damaged(node, 0, now); });
}

// ---- operators

bool MemberActor::handle(HandOver& message, const Address& from, TimePoint now, Effects& out) {
  const Requester requester{from, message.token};
  if (is_leading() && in_sync_->is_serving(now)) {
    handover_.request(requester, message.to, *in_sync_, now, out);
  } else {
    requester.reply(Errc::unavailable, "this node is not currently the shard's serving primary", out);
  }
  return true;
}

bool MemberActor::handle(ForcePromotion& message, const Address& from, TimePoint now, Effects& out) {
  const Requester requester{from, message.token};
  const auto refuse = [&](const char* reason) { requester.reply(Errc::unavailable, reason, out); };
  const bool lacks_quorum = view_.shard == nullptr || view_.isolated;
  // This comes first, because a primary can keep serving while the register is lost.
  if (message.gives_up_silent && lacks_quorum) {
    out.send({view_.self.node, Role::registrar, {}}, BeginRegisterAnew{});
    refuse("rebuilding the register without the unreachable nodes; retry in a few seconds");
  } else if (is_unreadable() || repair_.is_released()) {
    refuse("this replica is damaged or is being rebuilt, and cannot be promoted");
  } else if (is_leading()) {
    requester.reply(Errc::ok, "this node is already the shard's primary", out);
  } else if (lacks_quorum) {
    refuse("this node cannot reach a majority of the cluster's keepers");
  } else if (!replica_ || proposer_.pending()) {
    refuse("the shard is changing its primary: try again in a moment");
  } else if (!replica_->can_lead()) {
    refuse("this replica is incomplete or still starting, and cannot be promoted");
  } else {
    election_.force(requester, *replica_, now, out);
  }
  return true;
}

bool MemberActor::handle(CompactionEnded& message, const Address&, TimePoint, Effects&) {
  (message.is_estimate ? estimates_ : compactions_).on_ended(message);
  return true;
}

bool MemberActor::handle(Stopping&, const Address&, TimePoint now, Effects& out) {
  if (stop_.is_active()) return true;
  stop_.begin(now);
  if (replica_) grantor_.revoke_last(out);
  if (is_leading()) term_.schedule_heartbeat(stop_.probe_at());
  return true;
}

bool MemberActor::has_stopped(TimePoint now) const {
  if (!stop_.is_active()) return false;
  if (view_.shard == nullptr || view_.isolated) return true;
  if (!view_.is_registered_primary())
    return !view_.is_in_sync(view_.self.node) || stop_.may_replica_exit(now);
  if (now >= stop_.handover_deadline()) return true;
  if (proposer_.pending()) return false;
  if (!is_leading() || term_.is_deposed()) return !election_.is_successor();
  // A primary that has only just begun has no grants yet. A dropped replica may have only just returned.
  const TimePoint asked_at = view_.shard->in_sync.empty() ? stop_.probe_at() : term_.began_at();
  const bool awaits_grants = !view_.shard->replicas.empty() && now < asked_at + view_.timing.heartbeat;
  return !handover_.is_active() && !awaits_grants && !in_sync_->expects_successor(now);
}

bool MemberActor::handle(StatusQuery& message, const Address& from, TimePoint now, Effects& out) {
  MemberStatus status;
  if (primary_) {
    status = primary_->status(now);
    if (is_leading()) in_sync_->policy().explain(now, status.problem);
  } else if (replica_) {
    status = replica_->status(now);
    election_.explain(*replica_, status);
    // Ready means that it could take over, so that a rolling restart may go on to the next node.
    if (status.ready && !view_.is_eligible()) {
      status.ready = false;
      status.state = "joining";
    }
  } else {
    status.shard = view_.self.shard;
    compat::set_state(status, compat::State::starting);
    if (view_.shard == nullptr) status.problem = "waiting for a majority of the cluster's keepers";
  }
  explain_health(now, status);
  status.scrubbed_ms = options_.copy.measures->scrubbed_ms.value();
  status.transactions.commits = options_.copy.measures->transaction_commits.value();
  status.transactions.restarts = options_.copy.measures->transaction_restarts.value();
  status.key_leases = {options_.copy.measures->leases.value(), options_.copy.measures->attached_keys.value(),
                       options_.copy.measures->leases_expired.value()};
  if (message.with_usage && role() != nullptr)
    status.usage = copy().records().usage(view_.topology->slots, status.shard);
  if (store_ != nullptr && store_->space() != nullptr) {
    const ShardMeasures& measures = *options_.copy.measures;
    status.usage.live_bytes = measures.live_bytes.value();
    status.usage.allocated_bytes = measures.allocated_bytes.value();
    status.usage.log_bytes = measures.log_bytes.value();
    status.usage.is_compacting = measures.compacting.value() != 0;
  }
  if (stop_.is_active()) {
    status.ready = false;
    status.state = "stopping";
    if (has_stopped(now)) compat::set_state(status, compat::State::stopped);
  }
  out.send(from, StatusReport{message.token, std::move(status)});
  return true;
}

// ---- requests

/// The router's topology may be older or newer than this member's.
std::optional<Error> MemberActor::refusal_of(const rpc::Request& request, TimePoint now) const {
  if (view_.health->faults().is_closed() || (is_unreadable() && view_.health->is_in_doubt()))
    return Error{Errc::unavailable, "this node's copy of the shard is recovering from a disk error; retry"};
  if (is_unreadable()) {
    const bool is_last = view_.shard != nullptr && view_.is_registered_primary() && !has_successor(now);
    const bool is_verify = request.maintenance && request.maintenance->service == rpc::Service::verify;
    return Error{is_last || is_verify ? Errc::corrupt : Errc::unavailable,
                 "this node's copy of the shard is damaged: " + view_.health->damage()};
  }
  if (role() == nullptr)
    return Error{Errc::unavailable, "this node has not reached a majority of the cluster's keepers yet"};
  const auto is_get = [](const Operation& operation) { return operation.code == OpCode::get; };
  const bool role_can_answer = replica_ ? request.read == ReadMode::replica && !request.atomic &&
                                              std::ranges::all_of(request.operations, is_get)
                                        : is_leading() && !term_.is_deposed();
  if (!role_can_answer || (handover_.is_active() && view_.rules.stop_first))
    return Error{Errc::unavailable, "the shard is changing its primary: try again in a moment"};
  if (is_leading() && in_sync_->refuses_requests())
    return Error{Errc::unavailable, "the shard is losing its last in-sync replica: try again in a moment"};
  return std::nullopt;
}

std::optional<Result<std::string>> MemberActor::maintain(const rpc::Maintenance& request, TimePoint now,
                                                         Effects& out) {
  steady_until_ = {};
  if (request.service == rpc::Service::compact && role() != nullptr) {
    const auto asked = compact::decode_query(request.query);
    if (!asked) return asked.error();
    return (asked->only_estimates ? estimates_ : compactions_)
        .answer(*asked, view_.topology->compression, copy(), now);
  }
  if (request.service == rpc::Service::epochs && is_leading()) return copy().reserved().epochs().encode();
  if (request.service != rpc::Service::verify || view_.shard == nullptr) return std::nullopt;
  const auto query = verify::decode_query(request.query);
  if (!query || query->step < verify::Step::rebuild) return std::nullopt;
  const bool overwrites = query->step == verify::Step::overwrite;
  if (auto accepted = repair_.request(query->at.epoch, overwrites, out); !accepted) return accepted.error();
  return verify::encode(verify::Answer{});
}

bool MemberActor::handle(ClientRequest& message, const Address&, TimePoint now, Effects& out) {
  const rpc::Request& request = message.call->request;
  const auto reply = [&](auto body) {
    send_answer(view_.self.node, std::move(message.call), std::move(body), out);
    return true;
  };
  if (auto answer = request.maintenance ? maintain(*request.maintenance, now, out) : std::nullopt)
    return *answer ? reply(rpc::MaintenanceReply{std::move(**answer)}) : reply(answer->error());
  auto refusal = refusal_of(request, now);
  return refusal && reply(std::move(*refusal));
}

}  // namespace dkv
