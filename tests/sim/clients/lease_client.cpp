#include "tests/sim/clients/lease_client.hpp"

#include <algorithm>
#include <utility>

#include "tests/linearizability/batches.hpp"
#include "topology/atomic_batch.hpp"

namespace dkv::sim {

namespace {
namespace op = linear::op;

constexpr std::uint64_t kLeaseClientId = 800'000;
constexpr Duration kLeaseCallTimeout = 900ms;
constexpr Duration kPauseAfterRefusal = 40ms;
constexpr Duration kRenewalRetry = 200ms;
constexpr Duration kLongestParking = std::chrono::milliseconds(rpc::kMaxParkMs);
// Of the 500 ms for which a put keeps its position after it was told to repeat.
constexpr Duration kKeepsPositionFor = 400ms;

rpc::Request batch_of(std::vector<Operation> operations) {
  rpc::Request request;
  request.atomic = operations.size() > 1;
  request.operations = std::move(operations);
  return request;
}

bool ends_call(Errc code) {
  return code == Errc::ok || code == Errc::not_found || code == Errc::condition_failed ||
         code == Errc::lease_ended;
}

/// Within a node, not_found may carry the version of the delete.
Position version_of(const OperationResult& get) { return get.code == Errc::ok ? get.version : Position{}; }

bool is_worth_a_repeat(Errc code) {
  return code == Errc::repeat || code == Errc::moved || code == Errc::unavailable ||
         code == Errc::overloaded || code == Errc::disk_full || code == Errc::unknown_outcome ||
         code == Errc::corrupt;
}
}  // namespace

LeaseClient::LeaseClient(FailoverCluster& cluster, double clock_rate)
    : cluster_(cluster), world_(cluster.world()), history_(cluster.leases()), clock_rate_(clock_rate) {
  history_.start();
}

Duration LeaseClient::in_true_time(Duration time) const {
  return std::chrono::duration_cast<Duration>(time / clock_rate_);
}

// ---- the process

void LeaseClient::after(Duration time, Then then) {
  world_.at(world_.now() + time, [this, life = std::weak_ptr(life_), next = std::move(then)] {
    if (life.expired()) return;
    world_.now() < paused_until_ ? after(paused_until_ - world_.now(), next) : next();
  });
}

void LeaseClient::pause(Duration time) {
  if (world_.now() < paused_until_) return;
  paused_until_ = world_.now() + time;
  if (!has_lease()) return;
  grant_->renewing.back().until = world_.now();
  grant_->renewing.push_back({paused_until_});
}

// ---- calls

NodeId LeaseClient::primary_for(const rpc::Request& request) {
  const TopologyPtr newest = cluster_.newest();
  return newest->find_shard(newest->owner_of(home_key(*newest, request.operations)))->primary;
}

void LeaseClient::ask(rpc::Request request, std::function<void(const OperationResult&)> at_node,
                      std::function<void(const rpc::Reply&)> then) {
  const NodeId node = primary_for(request);
  if (world_.random().chance(lost_per_million)) return;
  world_.ask(node, std::move(request),
             [this, life = std::weak_ptr(life_), at_node, then](const rpc::Reply& reply) {
               if (at_node) at_node(single_result(reply));
               if (!life.expired() && !world_.random().chance(lost_per_million))
                 after(answer_delay, [then, reply] { then(reply); });
             });
}

void LeaseClient::begin(Call call, Then then) {
  call.began = world_.now();
  call.done = [done = std::move(call.done), next = std::move(then)](const auto& results) {
    if (done) done(results);
    if (next) next();
  };
  call_ = std::make_shared<Call>(std::move(call));
  send(call_);
}

void LeaseClient::send(const CallPtr& call) {
  rpc::Request request = call->request;
  if (call->wait) {
    call->wait->waited_ms =
        in_ms(std::chrono::duration_cast<Duration>((world_.now() - call->began) * clock_rate_));
    request.wait = std::make_shared<const rpc::Wait>(*call->wait);
  }
  const std::size_t number = ++call->sends;
  ask(std::move(request), record_wait(*call),
      [this, call, number](const rpc::Reply& reply) { on_reply(call, number, reply); });
  after(kLeaseCallTimeout + (call->wait ? kLongestParking : Duration{}), [this, call, number] {
    if (call == call_ && number == call->sends) send(call);
  });
}

/// Adds a send of a waiting request to the history. Returns what completes that record.
std::function<void(const OperationResult&)> LeaseClient::record_wait(const Call& call) {
  if (!call.wait) return {};
  const TimePoint sent = world_.now();
  if (call.acquisition == nullptr) {
    history_.polls.push_back({std::string(call.request.operations[0].key), call.wait->known, sent});
    return [&poll = history_.polls.back(), &world = world_](const OperationResult& result) {
      poll.returned = world.now();
      if (ends_call(result.code)) poll.found = version_of(result);
    };
  }
  if (world_.is_frozen(primary_for(call.request))) {  // the put arrives late, with too low an age
    call.acquisition->counted_share = 0;
    return {};
  }
  // A put that has timed out leaves the queue. It joins again if the key is free before it fails.
  const TimePoint ends_at = sent + std::chrono::milliseconds(call.wait->remaining_ms());
  return [&queued = call.acquisition->queued, &world = world_, sent, ends_at](const OperationResult& result) {
    const bool continues = !queued.empty() && sent <= queued.back().until;
    if (continues) queued.back().until = sent;
    if (result.code != Errc::repeat && result.code != Errc::ok) return;
    if (!continues) queued.push_back({sent});
    queued.back().until =
        std::min(std::min(world.now(), sent + kLongestParking) + kKeepsPositionFor, ends_at);
  };
}

void LeaseClient::on_reply(const CallPtr& call, std::size_t send_number, const rpc::Reply& reply) {
  if (call != call_) return;
  const OperationResult outcome = call->request.atomic ? outcome_of(reply) : single_result(reply);
  if (ends_call(outcome.code)) {
    const bool is_timeout =
        call->wait && (call->acquisition != nullptr ? outcome.code == Errc::condition_failed
                                                    : version_of(outcome) == call->wait->known);
    if (is_timeout && in_ms(world_.now() - call->began) < call->wait->wait_ms * 98 / 100)
      cluster_.violated("a wait for " + std::string(call->request.operations[0].key) + " times out early");
    const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
    call_.reset();
    return call->done(outcome.code == Errc::ok ? *results
                                               : std::vector(call->request.operations.size(), outcome));
  }
  if (!is_worth_a_repeat(outcome.code))
    return cluster_.violated("a lease's client got " + std::string(name_of(outcome.code)) + ": " +
                             outcome.message);
  after(outcome.code == Errc::repeat ? Duration{} : kPauseAfterRefusal, [this, call, send_number] {
    if (call == call_ && send_number == call->sends) send(call);
  });
}

rpc::Request LeaseClient::idempotent(std::vector<Operation> operations) {
  rpc::Request request = batch_of(std::move(operations));
  request.client_id = kLeaseClientId;
  (request.atomic ? request.number : request.operations[0].number) = ++history_.last_number;
  return request;
}

// ---- its lease

void LeaseClient::grant(Duration ttl, const std::string& key, Then then) {
  const Done done = [this, sent = world_.now()](const auto& results) {
    stop_renewing();
    grant_ = &history_.grants.emplace_back(LeaseHistory::Grant{parse_lease(results[0].value).value()});
    grant_->renewing.push_back({world_.now()});
    trust(sent);
    renew(grant_);
  };
  begin({batch_of({op::with_ttl({OpCode::lease_grant, keep(key), {}}, in_ms(ttl))}), done}, std::move(then));
}

void LeaseClient::trust(TimePoint sent) {
  const Duration ttl = in_true_time(std::chrono::milliseconds(grant_->id.ttl_ms));
  const TimePoint from = history_.rules.counts_from_sending ? sent : world_.now();
  grant_->trusted_until =
      std::max(grant_->trusted_until, from + ttl * (history_.rules.trusts_part ? 60 : 98) / 100);
  renew_at_ = sent + ttl / 5;
}

void LeaseClient::renew(LeaseHistory::Grant* grant) {
  if (grant != grant_) return;
  after(kRenewalRetry, [this, grant] { renew(grant); });
  const TimePoint sent = world_.now();
  if (sent < renew_at_) return;
  const auto at_node = [grant, sent](const OperationResult& result) {
    if (result.code == Errc::ok) grant->renewed_from = std::max(grant->renewed_from, sent);
  };
  ask(batch_of({{OpCode::lease_renew, keep(lease_key(grant->id)), {}}}), at_node,
      [this, grant, sent](const rpc::Reply& reply) {
        const Errc code = single_result(reply).code;
        if (grant == grant_ && code == Errc::ok) trust(sent);
        if (grant == grant_ && code == Errc::lease_ended) stop_renewing();
      });
}

void LeaseClient::stop_renewing() {
  if (has_lease()) std::exchange(grant_, nullptr)->renewing.back().until = world_.now();
}

void LeaseClient::revoke(Then then) {
  if (!has_lease()) {
    call_.reset();
    if (then) after({}, std::move(then));
    return;
  }
  const Operation operation{OpCode::lease_revoke, keep(lease_key(grant_->id)), {}};
  grant_->revoked_at = world_.now();
  stop_renewing();
  begin({batch_of({operation}), {}}, std::move(then));
}

// ---- its keys

Operation LeaseClient::record_put(const std::string& key, bool attaches) {
  Operation put = op::put(keep(key), keep(std::to_string(history_.puts.size())));
  const LeaseId lease = attaches && has_lease() ? grant_->id : LeaseId{};
  if (lease) put.attach(lease);
  history_.puts.push_back({key, lease, world_.now(), clock_rate_});
  return put;
}

void LeaseClient::put(const std::vector<std::string>& keys, bool attaches, Then then) {
  const Done done = [this, first = history_.puts.size()](const auto& results) {
    for (std::size_t i = 0; i < results.size(); ++i) {
      history_.puts[first + i].result = results[i];
      history_.puts[first + i].returned = world_.now();
    }
  };
  std::vector<Operation> puts;
  puts.reserve(keys.size());
  for (const std::string& key : keys) puts.push_back(record_put(key, attaches));
  begin({idempotent(std::move(puts)), done}, std::move(then));
}

void LeaseClient::acquire(const std::string& lock, Duration wait, Then then) {
  Operation put = record_put(lock, true);
  put.condition = {Condition::Kind::missing};
  LeaseHistory::Put* acquisition = &history_.puts.back();
  const Done done = [this, acquisition](const auto& results) {
    acquisition->result = results[0];
    acquisition->returned = world_.now();
    held_ = results[0].code == Errc::ok ? acquisition : nullptr;
  };
  begin({idempotent({put}), done, rpc::Wait{.wait_ms = in_ms(wait)}, acquisition}, std::move(then));
}

void LeaseClient::give_up(Then then) {
  rpc::Request withdrawal = call_->request;
  withdrawal.wait = std::make_shared<const rpc::Wait>(rpc::Wait{.withdraws = true});
  call_->acquisition->withdrawn_at = world_.now();
  call_.reset();
  ask(std::move(withdrawal), {}, [](const rpc::Reply&) {});
  if (history_.rules.quitter_revokes) return revoke(std::move(then));
  if (then) after({}, std::move(then));
}

void LeaseClient::read_counter(const std::string& counter, Then then) {
  const Done done = [this](const auto& results) { count_ = parse_counter(results[0].value).value_or(0); };
  begin({batch_of({op::get(keep(counter))}), done}, std::move(then));
}

void LeaseClient::write_counter(const std::string& counter, Then then) {
  std::vector<Operation> batch = {op::put(keep(counter), keep(std::to_string(count_ + 1)))};
  if (history_.rules.write_checks_token)
    batch.push_back(op::check(held_->key, {Condition::Kind::version, held_->result->version}));
  const Done done = [this](const auto& results) {
    cluster_.result().fenced_out += results[0].code != Errc::ok;
  };
  begin({idempotent(std::move(batch)), done}, std::move(then));
}

void LeaseClient::release(Then then) {
  Operation remove = op::remove(held_->key);
  if (history_.rules.release_checks_token)
    remove.condition = {Condition::Kind::version, held_->result->version};
  std::exchange(held_, nullptr)->released_at = world_.now();
  begin({batch_of({remove}), {}}, std::move(then));
}

void LeaseClient::observe(const std::string& key, Duration wait, Then then) {
  const Done done = [this](const auto& results) { known_ = version_of(results[0]); };
  begin({batch_of({op::get(keep(key))}), done, rpc::Wait{.wait_ms = in_ms(wait), .known = known_}},
        std::move(then));
}

}  // namespace dkv::sim
