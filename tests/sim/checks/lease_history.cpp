#include "tests/sim/checks/lease_history.hpp"

#include <algorithm>
#include <set>

#include "messages/admin/lease_admin.hpp"
#include "messages/reserved/leases.hpp"
#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

namespace {
constexpr Duration kEpochGrace = 3s;  // L6
// What is on time in a calm cluster. A waiter that has gone keeps a key free for 500 ms.
constexpr Duration kWakesWithin = 400ms;
constexpr Duration kEndsWithin = 1s;
// Even in a calm cluster, a replica whose checkpoint has failed may hold up commits.
constexpr Duration kCommitsWithin = 200ms;
// A waiter is clearly the older one by this much, and has reached its queue by then.
constexpr Duration kClearlyEarlier = 200ms;
constexpr double kNodeClockRate = 0.97;  // at least, relative to another node's

Duration ttl_of(const LeaseId& lease) { return std::chrono::milliseconds(lease.ttl_ms); }
}  // namespace

void LeaseHistory::start() {
  if (std::exchange(is_started_, true)) return;
  cluster_.world().on_publish([this](const FrameView& frame) { note_times(frame); });
}

void LeaseHistory::revoke_as_admin(Grant& grant) {
  SimWorld& world = cluster_.world();
  const ShardInfo shard = cluster_.newest_of(cluster_.newest()->slots[grant.id.slot.value]);
  rpc::Request request;
  request.type = rpc::Type::maintenance;
  request.maintenance = std::make_shared<const rpc::Maintenance>(rpc::Maintenance{
      shard.id, rpc::Service::leases, encode(lease_admin::Query{lease_admin::Step::revoke, {grant.id}})});
  Span& span = grant.admin_revokes;
  span.from = std::min(span.from, world.now());
  world.ask(shard.primary, std::move(request), [&span, &world](const rpc::Reply& reply) {
    if (std::holds_alternative<rpc::MaintenanceReply>(reply.body))
      span.until = std::min(span.until, world.now());
  });
}

void LeaseHistory::note_times(const FrameView& frame) {
  const TimePoint now = cluster_.world().now();
  auto& frames = uncommitted_[{frame.shard, frame.epoch}];
  if (!frame.events.empty()) frames.emplace_back(frame.last().seq, now);
  while (!frames.empty() && frames.front().first <= frame.commit) frames.pop_front();
  if (!frames.empty() && now > frames.front().second + kCommitsWithin) upsets_.push_back(now);
  for (std::size_t i = 0; i < frame.events.size(); ++i) {
    const Event& event = frame.events[i];
    if (event.type == EventType::epoch_start) upsets_.push_back(now);
    if (!event.is_of_move() && (event.key.starts_with(kKeys) || lease_in(event.key)))
      logged_at_.emplace(std::pair(std::string(event.key), frame.after(i + 1)), now);
  }
}

void LeaseHistory::violated(const std::string& what, TimePoint when) {
  cluster_.violated(what + ", at " + std::to_string(in_ms(when.time_since_epoch())) + " ms");
}

void LeaseHistory::judge(const std::map<ShardId, Position>& ends) {
  if (!is_started_) return;
  for (const auto& [shard, end] : ends) check_nothing_stays(shard);
  if (std::ranges::any_of(ends, [&](const auto& end) { return cluster_.is_weak(end.first); })) return;
  for (const auto& [key, writes] : cluster_.logs().writes("", ends)) {
    if (!key.starts_with(kKeys) && !lease_in(key)) continue;
    for (const linear::Write& write : writes)
      changes_[key].push_back({logged_at_.at({key, write.version}), write.version, write.value});
  }
  for (const Put& put : puts) changes_.try_emplace(put.key);
  std::set<LeaseId> ids;
  for (const Grant& grant : grants) {
    if (!ids.insert(grant.id).second) cluster_.violated("two leases have the id " + to_string(grant.id));
    check_grant(grant);
  }
  for (const auto& [key, changes] : changes_) {
    if (key.starts_with(kKeys))
      key.starts_with(kCounters) ? check_counter(key, changes) : check_key(key, changes);
  }
  for (const Put& put : puts) check_answer(put);
  for (const Poll& poll : polls) check_poll(poll);
  if (cluster_.world().read_costs().loads > 0)
    return;  // a put joins its queue only once its pages are loaded
  for (const auto& [put, taken] : applied_) {
    const Change* first = changes_.at(put->key).data();
    if (taken != first && !std::prev(taken)->value) check_queue(*std::prev(taken), *put, taken->at);
  }
}

void LeaseHistory::check_nothing_stays(ShardId shard) {
  const std::string name = "in the end shard " + std::to_string(shard.value);
  ShardCopy& copy = cluster_.member(cluster_.leader(shard), shard)->primary()->copy();
  const auto scanned = copy.records().scan("", [&](const RecordView& record) {
    const std::string key(record.key);
    if (const auto lease = lease_in(key)) cluster_.violated(name + " has the lease " + to_string(*lease));
    if (is_marker_key(key)) cluster_.violated(name + " has the marker " + std::string(record.value));
    if (key.starts_with(kKeys) && !key.starts_with(kCounters) &&
        puts.at(std::stoul(std::string(record.value))).lease)
      cluster_.violated(name + " has " + key + ", whose holder is dead");
    return true;
  });
  if (!scanned) cluster_.violated(name + " cannot be read: " + scanned.error().message);
}

// ---- leases

TimePoint LeaseHistory::end_of(const LeaseId& lease) {
  const auto changes = changes_.find(lease_key(lease));
  if (changes == changes_.end()) return kNever;
  const auto end = std::ranges::find_if(changes->second, [](const Change& change) { return !change.value; });
  return end == changes->second.end() ? kNever : end->at;
}

LeaseHistory::Span LeaseHistory::admin_revocation_of(const LeaseId& lease) const {
  const auto grant = std::ranges::find(grants, lease, &Grant::id);
  return grant == grants.end() ? Span{kNever} : grant->admin_revokes;
}

TimePoint LeaseHistory::last_upset_before(TimePoint time) const {
  const auto next = std::ranges::upper_bound(upsets_, time);
  return next == upsets_.begin() ? TimePoint{} : *std::prev(next);
}

void LeaseHistory::check_grant(const Grant& grant) {
  const std::string name = "the lease " + to_string(grant.id);
  const Changes& changes = changes_[lease_key(grant.id)];
  if (changes.empty()) return cluster_.violated(name + " was granted, but never committed");
  if (grant.renewed_from > grant.admin_revokes.until)
    violated(name + " is renewed after an admin has revoked it", grant.renewed_from);
  const TimePoint end = end_of(grant.id);
  if (end == kNever) return;
  if (changes.back().at > end) return violated(name + " lives again after its end", end);
  if (grant.revoked_at <= end) return;
  ++cluster_.result().expired_leases;
  if (end < grant.trusted_until) violated(name + " expires while its holder trusts it", end);
  const Duration ttl = ttl_of(grant.id);
  if (end < grant.admin_revokes.from && std::ranges::any_of(grant.renewing, [&](Span span) {
        return span.from + ttl <= end && end <= span.until;
      }))
    violated("a healthy holder loses " + name, end);
  const TimePoint due = changes.at(changes.size() - 2).at + ttl;
  if (due >= calm_from_ && end > std::max(due, last_upset_before(end) + kEpochGrace) + kEndsWithin)
    violated(name + " outlives its TTL", end);
}

// ---- keys

void LeaseHistory::check_counter(const std::string& key, const Changes& changes) {
  for (std::size_t i = 0; i < changes.size(); ++i) {
    if (changes[i].value != std::to_string(i + 1))
      return violated("an update of " + key + " under a lock is lost", changes[i].at);
  }
  cluster_.result().locked_updates += changes.size();
}

void LeaseHistory::check_key(const std::string& key, const Changes& changes) {
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const Change& change = changes[i];
    if (i > 0 && change.at < changes[i - 1].at) violated("the token of " + key + " does not rise", change.at);
    if (!change.value) continue;
    const Put& put = puts.at(std::stoul(*change.value));
    if (!applied_.emplace(&put, &change).second) violated("a put of " + key + " runs twice", change.at);
    // A put that had to wait ran after the key was free.
    const bool has_waited = i > 0 && !changes[i - 1].value;
    if (put.lease && end_of(put.lease) < std::max(put.invoked, has_waited ? changes[i - 1].at : TimePoint{}))
      violated("a put of " + key + " succeeds with a lease that had ended", change.at);
    if (put.invoked > admin_revocation_of(put.lease).until)
      violated("a put of " + key + " succeeds with a lease that an admin had revoked", change.at);
    if (i + 1 < changes.size()) check_attached(put, change, changes[i + 1]);
  }
}

void LeaseHistory::check_attached(const Put& put, const Change& written, const Change& next) {
  const TimePoint end = put.lease ? end_of(put.lease) : kNever;
  if (!next.value && next.at < std::min(end, put.released_at))
    violated(put.key + (put.lease ? " goes while its lease lives" : " goes, although it has no lease"),
             next.at);
  if (end != kNever && end >= calm_from_ &&
      next.at > std::max({end, written.at, last_upset_before(next.at)}) + kEndsWithin)
    violated(put.key + " outlives its lease", next.at);
}

// ---- locks and waits

bool LeaseHistory::was_current(const std::string& key, Position version, Span span) {
  Position current;
  for (const Change& change : changes_[key]) {
    if (change.at > span.until) break;
    if (change.at >= span.from && current == version) return true;
    current = change.value ? change.version : Position{};
  }
  return current == version;
}

void LeaseHistory::check_answer(const Put& put) {
  if (!put.result) return;
  const auto applied = applied_.find(&put);
  const std::string name = "a put of " + put.key + " is answered " + std::string(name_of(put.result->code));
  if ((put.result->code == Errc::ok) != (applied != applied_.end()))
    return violated(name + ", but the log says otherwise", put.returned);
  if (put.result->code == Errc::lease_ended &&
      std::min(end_of(put.lease), admin_revocation_of(put.lease).from) > put.returned)
    violated(name + ", although its lease lives", put.returned);
  const Position holder = put.result->version;
  if (put.result->code == Errc::condition_failed &&
      (holder == Position{} || !was_current(put.key, holder, {put.invoked, put.returned})))
    violated(name + ", with a holder that the key did not have", put.returned);
}

/// The key was free from `freed` until `taken_at`.
void LeaseHistory::check_queue(const Change& freed, const Put& winner, TimePoint taken_at) {
  for (const Put& other : puts) {
    const auto applied = applied_.find(&other);
    if (other.key != winner.key || (applied != applied_.end() && applied->second->at < taken_at)) continue;
    for (const Span& span : other.queued) {
      if (span.from > freed.at - kClearlyEarlier || span.from < last_upset_before(taken_at)) continue;
      const TimePoint until = std::min(span.until, other.withdrawn_at);
      if (span.from >= calm_from_ && std::min(until, taken_at) > freed.at + kEndsWithin)
        violated("a waiter sleeps while " + other.key + " is free", freed.at);
      if (until < taken_at || &other == &winner) continue;
      ++cluster_.result().queued_hand_overs;
      if (other.counted_share * kNodeClockRate * (taken_at - other.invoked) >
          taken_at - winner.invoked + kClearlyEarlier)
        violated("a later waiter gets " + other.key + " first: it asked at " +
                     std::to_string(in_ms(winner.invoked.time_since_epoch())) + " ms, and another at " +
                     std::to_string(in_ms(other.invoked.time_since_epoch())) + " ms",
                 taken_at);
    }
  }
}

void LeaseHistory::check_poll(const Poll& poll) {
  if (poll.found && !was_current(poll.key, *poll.found, {poll.sent, poll.returned}))
    violated("a wait returns " + poll.key + " of " + to_string(*poll.found) +
                 ", which was not its committed state",
             poll.returned);
  cluster_.result().woken_reads += poll.found && *poll.found != poll.known;
  if (poll.sent < calm_from_) return;
  const Changes& changes = changes_[poll.key];
  const auto next = std::ranges::upper_bound(changes, poll.sent, {}, &Change::at);
  const bool is_stale = !was_current(poll.key, poll.known, {poll.sent, poll.sent});
  if (!is_stale && next == changes.end()) return;
  const TimePoint changed_at = is_stale ? poll.sent : next->at;
  if (poll.returned > std::max(changed_at, last_upset_before(poll.returned)) + kWakesWithin)
    violated("a wait sleeps through a change of " + poll.key, changed_at);
}

}  // namespace dkv::sim
