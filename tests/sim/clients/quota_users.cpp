#include "tests/sim/clients/quota_users.hpp"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "actors/quota/quota_actor.hpp"
#include "actors/quota/quota_ledger.hpp"
#include "topology/atomic_batch.hpp"

namespace dkv::sim {

namespace {
constexpr Duration kQuotaClientPatience = 5s;
constexpr Duration kTruthInterval = 20ms;
constexpr std::uint64_t kQuotaClient = 0x51;

rpc::Request request_to_write(const QuotaUsers::Batch& batch, std::uint64_t number) {
  const auto texts = std::make_shared<std::deque<std::string>>();
  rpc::Request request;
  for (const QuotaUsers::Write& write : batch) {
    Operation operation{write.code, texts->emplace_back(write.key), {}};
    if (write.code == OpCode::put) operation.value = texts->emplace_back(write.bytes - write.key.size(), '1');
    if (write.code == OpCode::increment) operation.amount = static_cast<std::int64_t>(write.bytes);
    if (write.ttl != Duration{}) operation.ttl = {Ttl::Kind::limited, in_ms(write.ttl)};
    if (write.lease) operation.attach(write.lease);
    operation.uses_quota_reserve = write.uses_reserve;
    request.operations.push_back(operation);
  }
  request.owner = texts;
  request.atomic = batch.size() > 1;
  if (number != 0) request.client_id = kQuotaClient;
  (request.atomic ? request.number : request.operations.front().number) = number;
  return request;
}
}  // namespace

QuotaUsers::QuotaUsers(FailoverCluster& cluster) : cluster_(cluster), world_(cluster.world()) {
  world_.on_publish([&cluster](const FrameView& frame) {
    for (const Event& event : frame.events) {
      if (event.type == EventType::remove && event.expires_ms == kExpired &&
          event.key.find("keep") != std::string_view::npos)
        cluster.violated(std::string(event.key) + " was evicted");
    }
  });
  world_.never_cut_checkpoints();  // that would refuse writes as disk_full too
  world_.start_all();
  settle();
}

QuotaUsers::~QuotaUsers() { *is_alive_ = false; }

void QuotaUsers::settle() {
  cluster_.run_until("all copies are in sync", 40s, [&] {
    const TopologyPtr newest = cluster_.newest();
    return std::ranges::all_of(newest->shards, [&](const ShardInfo& shard) {
      return cluster_.leader(shard.id) == shard.primary && shard.in_sync.size() == shard.replicas.size();
    });
  });
  cluster_.run_for(100ms);
}

void QuotaUsers::set(const Quota& quota) {
  const NodeId node = world_.topology().nodes.front().id;
  rpc::Control control;
  control.action = rpc::ControlAction::set_quota;
  control.quota = quota;
  world_.tell({node, Role::router, {}}, {node, Role::steward, {}}, ChangeLayout{0, control});
  cluster_.run_until("the quota is set", 5s,
                     [&] { return std::ranges::count(cluster_.newest()->quotas, quota) == 1; });
}

void QuotaUsers::delay_reports(Duration delay) {
  world_.intercept([&world = world_, delay](const Address&, const peer::Body& body, const auto& deliver) {
    if (!std::holds_alternative<peer::QuotaReport>(body)) return deliver();
    world.at(world.now() + delay, deliver);
  });
}

// ---- writes

void QuotaUsers::send(const Batch& batch, std::uint64_t number, const Done& done) {
  const auto once = [is_alive = is_alive_, is_done = std::make_shared<bool>(),
                     done](const OperationResult& result) {
    if (*is_alive && !std::exchange(*is_done, true)) done(result);
  };
  rpc::Request request = request_to_write(batch, number);
  const TopologyPtr newest = cluster_.newest();
  const NodeId node =
      newest->find_shard(newest->slots[home_slot(*newest, request.operations).value])->primary;
  const auto give_up = [once] { once(OperationResult::failed(Errc::unknown_outcome, "no answer")); };
  world_.at(world_.now() + (world_.is_up(node) ? kQuotaClientPatience : Duration{100ms}), give_up);
  world_.ask(node, std::move(request), [once, is_single = batch.size() == 1](const rpc::Reply& reply) {
    once(is_single ? single_result(reply) : outcome_of(reply));
  });
}

OperationResult QuotaUsers::run(const Batch& batch, std::uint64_t number) {
  std::optional<OperationResult> answer;
  send(batch, number, [&answer](const OperationResult& result) { answer = result; });
  while (!answer) cluster_.run_for(1ms);
  return *answer;
}

OperationResult QuotaUsers::expect(Errc code, const Batch& batch, std::uint64_t number) {
  OperationResult result = run(batch, number);
  if (result.code != code)
    cluster_.violated("the write of " + batch.back().key + " got " + std::string(name_of(result.code)) +
                      ": " + result.message);
  return result;
}

void QuotaUsers::start_writers(std::size_t writers, Duration pause, const std::function<Batch()>& next) {
  has_writers_ = true;
  busy_writers_ += writers;
  for (std::size_t i = 0; i < writers; ++i) write_next(pause, next);
}

void QuotaUsers::write_next(Duration pause, const std::function<Batch()>& next) {
  world_.at(world_.now() + world_.random().between(pause / 2, pause), [=, this, is_alive = is_alive_] {
    if (!*is_alive) return;
    if (!has_writers_) return void(--busy_writers_);
    send(next(), 0, [=, this](const OperationResult& result) {
      ++answers_[result.code];
      messages_[result.code] = result.message;
      write_next(pause, next);
    });
  });
}

void QuotaUsers::stop_writers() {
  has_writers_ = false;
  cluster_.run_until("the writers have stopped", 2 * kQuotaClientPatience,
                     [&] { return busy_writers_ == 0; });
}

void QuotaUsers::expect_only(const std::set<Errc>& codes) {
  for (const auto& [code, message] : messages_) {
    if (!codes.contains(code))
      cluster_.violated("a writer got " + std::string(name_of(code)) + ": " + message);
  }
}

// ---- the truth

std::vector<QuotaStatus> QuotaUsers::status_at(NodeId node) {
  return dynamic_cast<const QuotaActor&>(*world_.actor({node, Role::quota, {}})).ledger().status();
}

QuotaUsers::Truth QuotaUsers::truth(const std::string& prefix) {
  Truth truth;
  const TopologyPtr newest = cluster_.newest();
  for (const ShardInfo& shard : newest->shards) {
    const NodeId node = cluster_.leader(shard.id);
    if (node == NodeId{}) continue;
    const auto add = [&](const RecordView& record) {
      if (!record.key.starts_with(prefix)) return false;
      if (is_reserved(record.key) || newest->owner_of(record.key) != shard.id) return true;
      truth.bytes += record.key.size() + record.value.size();
      truth.sizes.emplace(record.key, record.key.size() + record.value.size());
      truth.expiries.emplace(record.key, record.expires_ms);
      return true;
    };
    if (!cluster_.member(node, shard.id)->primary()->copy().records().scan(prefix, add))
      cluster_.violated(shard.name + " cannot be read");
  }
  return truth;
}

void QuotaUsers::expect_between(const std::string& prefix, std::uint64_t least, std::uint64_t most) {
  if (const std::uint64_t bytes = truth(prefix).bytes; bytes < least || bytes > most) {
    cluster_.violated(prefix + " holds " + std::to_string(bytes) + " bytes, and should hold " +
                      std::to_string(least) + " to " + std::to_string(most));
  }
}

void QuotaUsers::keep_below(const std::string& prefix, std::uint64_t bytes) {
  expect_between(prefix, 0, bytes);
  if (!cluster_.result().violations.empty()) return;
  world_.at(world_.now() + kTruthInterval, [=, this, is_alive = is_alive_] {
    if (*is_alive) keep_below(prefix, bytes);
  });
}

std::string QuotaUsers::wrong_count() {
  const TopologyPtr newest = cluster_.newest();
  for (const NodeInfo& node : newest->nodes) {
    const std::vector<QuotaStatus> quotas = status_at(node.id);
    if (quotas.size() != newest->quotas.size()) return node.name + " does not know all quotas";
    for (const QuotaStatus& quota : quotas) {
      const Truth real = truth(quota.prefix);
      if (quota.is_counted && quota.is_fresh && quota.bytes == real.bytes &&
          quota.keys == real.expiries.size())
        continue;
      return node.name + " counts " + std::to_string(quota.bytes) + " bytes under " + quota.prefix +
             ", which has " + std::to_string(real.bytes) +
             (quota.is_counted ? "" : "; the count is incomplete");
    }
  }
  return {};
}

void QuotaUsers::expect_exact_counts() {
  cluster_.run_for(500ms);
  for (int tries = 0; tries < 100 && !wrong_count().empty(); ++tries) cluster_.run_for(100ms);
  if (std::string wrong = wrong_count(); !wrong.empty()) cluster_.violated(std::move(wrong));
}

}  // namespace dkv::sim
