#include "actors/member/member_actor.hpp"

#include <algorithm>

#include "actors/runtime/jitter.hpp"
#include "messages/no_reply.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {
// Replicas that could take over at the same time are apart by their place in the in-sync set.
Duration take_over_spread(const LeaseTiming& timing) { return timing.grace / 10; }
// When no node remembers the register it begins from the file, and there may have been epochs that no log has
// events of either: none is used twice. Fewer than the registrar skips, so that what any node remembers stays
// newer.
constexpr std::uint64_t kForgottenEpochs = 1'000;
}  // namespace

/// Grace is 1.5 and 1.4 times the lease: enough unless one clock runs so much faster than another.
LeaseTiming timing_of(Failover failover) {
  return failover == Failover::fast ? LeaseTiming{.lease = 350ms, .grace = 500ms, .heartbeat = 50ms}
                                    : LeaseTiming{};
}

MemberActor::MemberActor(Address self, std::shared_ptr<Store> store, MemberOptions options)
    : self_(self), store_(std::move(store)), options_(std::move(options)), lease_(options_.timing.lease) {}

void MemberActor::on_start(TimePoint now, Effects& out) {
  started_ = quiet_since_ = now;
  out.send({self_.node, Role::registrar, {}}, Listen{});
}

Actor* MemberActor::part() const {
  if (primary_) return primary_.get();
  return replica_.get();
}

void MemberActor::on_message(Envelope envelope, TimePoint now, Effects& out) {
  const bool taken =
      std::visit([&](auto& message) { return handle(message, envelope.from, now, out); }, envelope.message);
  if (taken || part() == nullptr) return;
  part()->on_message(std::move(envelope), now, out);
}

template <class Other>
bool MemberActor::handle(Other&, const Address&, TimePoint, Effects&) {
  // R10: a taker hears nothing of the one it takes over from.
  constexpr bool kFromPrimary = std::is_same_v<Other, EventFrame> || std::is_same_v<Other, peer::PullReply> ||
                                std::is_same_v<Other, peer::SnapshotReply>;
  return kFromPrimary && taking() && options_.rules.silence;
}

void MemberActor::on_wake(TimePoint now, Effects& out) {
  if (part() != nullptr && part()->wake_at() <= now) part()->on_wake(now, out);
}

TimePoint MemberActor::wake_at() const {
  TimePoint wake = part() == nullptr ? kNever : part()->wake_at();
  if (leading()) wake = std::min(wake, heartbeat_due_);
  if (replica_) wake = std::min(wake, survey_ ? survey_due_at_ : leads_at());
  return wake;
}

void MemberActor::on_turn_end(TimePoint now, Effects& out) {
  if (topology_) reconsider(now, out);
  if (leading()) tend_followers(now, out);
  if (part() != nullptr) part()->on_turn_end(now, out);
  if (leading()) tend_moves(now, out);
  if (replica_ && replica_->is_level()) is_whole_ = true;
  if (stepping_down_ && !primary_->copy().is_writing()) become_replica(now, out);
}

// ---- what the register says

bool MemberActor::handle(TopologyChanged& message, const Address&, TimePoint now, Effects& out) {
  learn(message.topology, now, out);
  return true;
}

bool MemberActor::handle(RegisterReach& message, const Address&, TimePoint now, Effects&) {
  isolated_ = message.isolated;
  if (!isolated_) reached_since_ = now;
  return true;
}

bool MemberActor::handle(ChangeSettled& message, const Address&, TimePoint now, Effects& out) {
  if (!pending_ || message.change != pending_->change) return true;
  const Pending settled = *std::exchange(pending_, std::nullopt);
  const bool to_lead = settled.kind == Pending::Kind::begin || settled.kind == Pending::Kind::take ||
                       settled.kind == Pending::Kind::force;
  if (to_lead) {
    const ShardInfo* shard = message.topology ? message.topology->find_shard(self_.shard) : nullptr;
    // R6: an epoch is led by the process that began it, and R12: only if nothing has come after that.
    if (message.outcome == ChangeOutcome::chosen && shard->change == settled.change) {
      begun_epoch_ = shard->epoch;
      begun_first_ = settled.first;
      begun_by_force_ = settled.kind == Pending::Kind::force;
    }
    quiet_since_ = now;  // R9: what came meanwhile was not listened to
  } else if (settled.kind != Pending::Kind::hand_over && admitting_ == settled.node) {
    admitting_.reset();  // the topology says whether it counts
  }
  if (settled.kind == Pending::Kind::admit && message.outcome == ChangeOutcome::chosen) {
    out.log(LogLevel::info, "shard " + shard_->name + ": replica " +
                                topology_->find_node(settled.node)->name + " is in sync");
  }
  if (message.outcome == ChangeOutcome::refused) {
    out.log(LogLevel::error,
            "shard " + shard_->name + ": the register refused a change: " + message.error.message);
  }
  if (message.topology) learn(message.topology, now, out);
  if (settled.kind == Pending::Kind::hand_over) hand_over_settled(now, out);
  if (settled.kind == Pending::Kind::force) promotion_settled(message.outcome, out);
  return true;
}

void MemberActor::learn(const TopologyPtr& topology, TimePoint now, Effects& out) {
  if (topology_ && topology->version < topology_->version) return;
  // The shard has been removed, and has no slots: this copy ends soon.
  if (topology->find_shard(self_.shard) == nullptr) return;
  const Epoch epoch_before = shard_ == nullptr ? Epoch{} : shard_->epoch;
  const NodeId primary_before = shard_ == nullptr ? self_.node : shard_->primary;
  const std::uint64_t change_before = shard_ == nullptr ? 0 : shard_->change;
  const bool was_member = shard_ != nullptr && is_member(*shard_, self_.node);
  topology_ = topology;
  shard_ = topology_->find_shard(self_.shard);
  if (!was_member && is_member(*shard_, self_.node))
    out.send({self_.node, Role::router, {}}, MemberStarted{});
  if (shard_->epoch != epoch_before) quiet_since_ = now;
  if (shard_->change != change_before) survey_.reset();  // what was said may be of before
  note_hand_over(primary_before, now);
  if (part() == nullptr) {
    replica_ = std::make_unique<ReplicaActor>(self_, store_, options_.copy, options_.replica);
  }
  if (has_gained_slots()) {  // M5: the epoch is this primary's, and nothing else has changed
    epoch_ = begun_epoch_ = shard_->epoch;
    heartbeat_due_ = now;
    primary_->enter(*shard_, out);
  }
  if (!taking()) part()->on_message({self_, self_, TopologyChanged{topology_}}, now, out);
  if (leading()) update_counted();
}

/// What this member is to do, by all that it knows.
void MemberActor::reconsider(TimePoint now, Effects& out) {
  const bool registered = shard_->primary == self_.node;
  if (leading()) {
    if (!is_deposed()) return;
    return step_down(registered ? "the shard begins a new epoch" : "another node is the shard's primary now",
                     out);
  }
  if (stepping_down_ || pending_ || !replica_->can_lead()) return survey_.reset();
  // R4: who has heard of a newer epoch will soon learn of its topology.
  const bool is_newest = begun_epoch_ == shard_->epoch && begun_epoch_ >= heard_epoch_;
  if (registered && is_newest && begun_epoch_ != Epoch{}) return lead(now, out);
  if (replica_->is_contradicted() && owns_registered_folder()) {
    return contest("its primary lacks writes that this copy has and that were acknowledged", out);
  }
  if (now < leads_at()) return survey_.reset();
  if (!may_lead(now, out)) {
    // Any other that is named would lead by now.
    const bool is_last = is_named() && now >= nobody_takes_over_at();
    std::vector<NodeId> named = shard_->in_sync;
    named.push_back(shard_->primary);
    if (is_last && survey_->is_surpassed(others(), named))
      contest("no copy that the register names can lead, and another one has more", out);
    return;
  }
  if (!registered) return propose_to_lead(Pending::Kind::take, now, out);
  if (options_.rules.fresh_epoch) return propose_to_lead(Pending::Kind::begin, now, out);
  begun_epoch_ = std::max(shard_->epoch, Epoch{1});
  lead(now, out);
}

/// When this member is to try to be primary, by what the register says and what it has heard.
TimePoint MemberActor::leads_at() const {
  if (shard_ == nullptr || !is_member(*shard_, self_.node)) return kNever;
  if (stopping_) {
    // An epoch that nobody begins needs all copies to restart (R22). So a stopping heir still begins it, and
    // a stopping primary takes its shard back from an heir that has died.
    if (handed_over_at_) return begins_at();
    return stopping_->awaits_heir ? take_over_at() : kNever;
  }
  return std::min({begins_at(), begins_empty_at(), take_over_at(), leads_unnamed_at()});
}

/// Of a primary: the register has another, or another epoch.
bool MemberActor::is_deposed() const { return shard_->primary != self_.node || shard_->epoch != epoch_; }

// ---- becoming primary, and ceasing to be

/// The folder that the register knows. Nobody's, before it knows any.
bool MemberActor::owns_registered_folder() const {
  return knows_folder(*shard_, self_.node, options_.incarnation);
}

/// By then any in-sync member that lives would have taken over from a primary that says nothing.
TimePoint MemberActor::nobody_takes_over_at() const {
  const auto turns = static_cast<Duration::rep>(shard_->in_sync.size());
  return std::max(quiet_since_, reached_since_) + 2 * options_.timing.grace +
         turns * take_over_spread(options_.timing);
}

/// As the registered primary, with the registered folder; or while the register names nobody's.
TimePoint MemberActor::begins_at() const {
  if (shard_ == nullptr || pending_ || !replica_ || !replica_->can_lead()) return kNever;
  if (shard_->primary != self_.node) return kNever;
  if (!owns_registered_folder() && !shard_->folders.empty()) return kNever;
  const bool has_nothing = is_volatile() || replica_->head() == Position{};
  if (!owns_registered_folder() && shard_->epoch != Epoch{} && has_nothing) return kNever;
  // R18, but not for ever, nor when the one before wants it to lead.
  const bool waits = !shard_->in_sync.empty() && !handed_over_at_ && options_.rules.let_go_first;
  const TimePoint others_had_time =
      waits ? std::min(nobody_takes_over_at(), started_ + options_.lets_others_go_first) : TimePoint{};
  return std::max({quiet_since_, others_had_time, knows_time_at()});
}

/// Who only guesses the shard's time gives others a moment to tell it. A new shard has none yet.
TimePoint MemberActor::knows_time_at() const {
  const bool may_hear =
      !options_.copy.clock->is_known() && shard_->epoch != Epoch{} && !shard_->replicas.empty();
  return may_hear ? reached_since_ + options_.timing.lease : TimePoint{};
}

/// A volatile shard is a cache: when the processes of all its in-sync members have ended, its primary begins
/// it again, empty, behind a time in which one that still has it would have taken over.
TimePoint MemberActor::begins_empty_at() const {
  if (shard_ == nullptr || !is_volatile() || isolated_ || pending_ || !replica_) return kNever;
  if (shard_->primary != self_.node || owns_registered_folder()) return kNever;
  return shard_->in_sync.empty() ? reached_since_ : nobody_takes_over_at();
}

/// R9, R14. Never, for who may not.
TimePoint MemberActor::take_over_at() const {
  if (shard_ == nullptr || !replica_ || pending_ || isolated_ || shard_->primary == self_.node) return kNever;
  const auto place = std::find(shard_->in_sync.begin(), shard_->in_sync.end(), self_.node);
  const bool may = place != shard_->in_sync.end() && owns_registered_folder();
  if (!replica_->can_lead() || (!may && options_.rules.in_sync_only)) return kNever;
  const TimePoint heard_nothing = quiet_since_ + options_.timing.grace;
  // Who is reached by the keepers again may be so by its primary, which has had no time to say so.
  const TimePoint could_hear = reached_since_ + kHeartbeatsToHear * options_.timing.heartbeat;
  const auto turn = place - shard_->in_sync.begin();
  return std::max(heard_nothing, could_hear) + turn * take_over_spread(options_.timing);
}

/// While the register names nobody's folder, because it has lost what it knew, any copy may that has all that
/// the others have; but not an empty one: then all that the shard held is lost, and an operator says so.
TimePoint MemberActor::leads_unnamed_at() const {
  if (shard_ == nullptr || !replica_ || pending_ || isolated_ || is_volatile()) return kNever;
  if (!shard_->folders.empty() || !replica_->can_lead() || replica_->head() == Position{}) return kNever;
  if (!options_.rules.vouched_first) return kNever;
  // One after the other; the registered primary has gone first.
  const auto place = std::find(shard_->replicas.begin(), shard_->replicas.end(), self_.node);
  const auto turn = place - shard_->replicas.begin();
  return std::max(quiet_since_, reached_since_) + options_.timing.grace +
         turn * take_over_spread(options_.timing);
}

void MemberActor::propose_to_lead(Pending::Kind kind, TimePoint now, Effects& out) {
  ShardInfo next = *shard_;
  const std::string shard = "shard " + shard_->name + ": ";
  if (kind == Pending::Kind::take) {
    out.log(LogLevel::warning, shard + "nothing heard from its primary, node " +
                                   topology_->find_node(shard_->primary)->name + ": taking over");
  }
  if (next.primary != self_.node) {
    std::erase(next.replicas, self_.node);
    std::erase(next.in_sync, self_.node);
    next.replicas.push_back(next.primary);
    next.primary = self_.node;
  }
  begun_empty_ = kind == Pending::Kind::begin && shard_->epoch != Epoch{} && now >= begins_empty_at();
  if (begun_empty_) {
    out.log(LogLevel::warning, shard +
                                   "volatile, and all processes that had its data have ended: it begins "
                                   "again, empty");
  }
  // Whoever had this history, or what it had before, no longer has any that counts.
  if (begun_empty_ || kind == Pending::Kind::force) {
    next.in_sync.clear();
    next.folders.clear();
  }
  set_folder(next, self_.node, options_.incarnation);
  propose(kind, std::move(next), true, self_.node, out);
  if (taking()) take_ = pending_->change;
}

/// Only the one before can have made this member primary, if not a change of its own: an earlier process's
/// are all settled since this one's first round (R11). It has stopped for good before it asked for that
/// (R16).
void MemberActor::note_hand_over(NodeId primary_before, TimePoint now) {
  if (shard_->primary != self_.node) {
    handed_over_at_.reset();
  } else if (primary_before != self_.node && shard_->change != take_) {
    handed_over_at_ = now;
  }
}

/// R10: an answer that this member, or an earlier process of it, gave to another primary is a lease still.
/// But none is when the shard never had another, or that one has handed over: it had a lease then, so nobody
/// else had, and gave it up.
TimePoint MemberActor::may_serve_at(TimePoint now) const {
  if (begun_first_ || shard_->replicas.empty()) return now;
  // Nobody here answers for those who count for the old one: they will have heard of this by then.
  if (begun_by_force_) return now + options_.timing.grace;
  if (!options_.rules.silence) return now;
  const TimePoint last = std::max(last_grant_, started_);
  return handed_over_at_ && last <= *handed_over_at_ ? now : last + options_.timing.grace;
}

void MemberActor::propose(Pending::Kind kind, ShardInfo next, bool begins_epoch, NodeId node, Effects& out,
                          const TopologyChange& rest) {
  // Unlike any other process's, and any other shard's.
  const std::uint64_t number = ++changes_ << 16 ^ std::uint64_t{self_.shard.value} << 48;
  const std::uint64_t id = SplitMix64(options_.process ^ number).next() | 1;
  pending_ = Pending{kind, id, node, shard_->epoch == Epoch{}};
  TopologyChange change = rest;
  change.id = id;
  change.shards.push_back({shard_->change, std::move(next), begins_epoch});
  // An epoch is above all that any log has events of, whatever the register has forgotten.
  if (begins_epoch && replica_) {
    const Epoch newest = std::max(replica_->head().epoch, survey_ ? survey_->newest_epoch() : Epoch{});
    const bool is_forgotten = newest != Epoch{} && shard_->epoch == Epoch{};
    change.least_version = newest.value + (is_forgotten ? kForgottenEpochs : 1);
  }
  out.send({self_.node, Role::registrar, {}}, ProposeChange{std::move(change)});
}

/// All that this member's log has stays, and is committed in the new epoch.
void MemberActor::lead(TimePoint now, Effects& out) {
  options_.copy.clock->lead();
  epoch_ = begun_epoch_;
  led_since_ = now;
  lease_ = Lease(options_.timing.lease);
  followers_.clear();
  admitting_.reset();
  counted_ = shard_->in_sync;
  heartbeat_due_ = now;
  serves_from_ = may_serve_at(now);
  able_at_ = std::max(now, serves_from_);
  last_turn_ = awake_since_ = now;
  Inheritance all = replica_->hand_over(out);
  if (begun_empty_) {
    all.remark = "began again empty: it is volatile, and all processes that had its data had ended";
  }
  replica_.reset();
  survey_.reset();
  questions_.clear();
  is_whole_ = true;
  out.log(LogLevel::info, "shard " + shard_->name + ": primary from now on, in epoch " +
                              std::to_string(epoch_.value) + ", after " + to_string(all.head));
  primary_ = std::make_unique<PrimaryActor>(self_, std::move(all), options_.primary, epoch_, counted_, out);
}

void MemberActor::step_down(const std::string& why, Effects& out) {
  out.log(LogLevel::warning, "shard " + shard_->name + ": stepping down: " + why);
  primary_->step_down(why + ": ask again", out);
  stepping_down_ = true;
  if (handing_over_ && !is_pending(Pending::Kind::hand_over)) {
    end_hand_over(Errc::unavailable, "not handed over: " + why, out);
  }
}

/// What was executed and not committed is in this copy's memory: it is built anew from the log.
void MemberActor::become_replica(TimePoint now, Effects& out) {
  options_.copy.clock->follow();
  stepping_down_ = false;
  ++changes_of_part_;
  primary_.reset();
  replica_ = std::make_unique<ReplicaActor>(self_, store_, options_.copy, options_.replica);
  replica_->on_message({self_, self_, TopologyChanged{topology_}}, now, out);
  quiet_since_ = now;
}

// ---- requests

namespace {
bool needs_primary(const rpc::Request& request) {
  return request.read != ReadMode::replica ||
         rpc::has_writes(request);
}

}  // namespace

/// The router goes by a topology that this member may know more than, or less.
std::optional<Error> MemberActor::why_not(const rpc::Request& request) const {
  if (part() == nullptr) {
    return Error{Errc::unavailable, "this node has not reached a majority of the cluster's keepers yet"};
  }
  // Deposed, it can answer nothing that it takes, and steps down when this turn ends.
  const bool is_stopped =
      stepping_down_ || (leading() && is_deposed()) || (handing_over_ && options_.rules.stop_first);
  if (is_stopped || (replica_ && needs_primary(request)))
    return Error{Errc::unavailable, "the shard is changing its primary: try again in a moment"};
  return std::nullopt;
}

bool MemberActor::handle(ClientRequest& message, const Address&, TimePoint, Effects& out) {
  auto refusal = why_not(message.request);
  if (!refusal) return false;
  out.send({self_.node, Role::client, {}},
           ClientReply{std::move(message.origin), {message.request.request_id, std::move(*refusal)}});
  return true;
}

bool MemberActor::handle(PartRequest& message, const Address&, TimePoint, Effects& out) {
  auto refusal = why_not(message.request);
  if (!refusal) return false;
  out.send({self_.node, Role::router, {}},
           PartReply{message.token, {message.request.request_id, std::move(*refusal)}});
  return true;
}

bool MemberActor::handle(StatusQuery& message, const Address& from, TimePoint now, Effects& out) {
  MemberStatus status;
  if (primary_) {
    status = primary_->status(now);
  } else if (replica_) {
    status = replica_->status(now);
    // Ready means that it could take over, so that a rolling restart may go on to the next node.
    if (!explain_wait(status) && status.ready && !is_named()) {
      status.ready = false;
      status.state = "joining";
    }
  } else {
    status.shard = self_.shard;
    status.state = "starting";
    status.problem = "waiting for a majority of the cluster's keepers";
  }
  if (stopping_) {
    status.ready = false;
    status.state = has_stopped(now) ? kStoppedState : "stopping";
  }
  out.send(from, StatusReport{message.token, std::move(status)});
  return true;
}

}  // namespace dkv
