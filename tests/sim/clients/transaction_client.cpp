#include "tests/sim/clients/transaction_client.hpp"

#include <algorithm>
#include <utility>

#include "messages/release.hpp"
#include "tests/linearizability/batches.hpp"
#include "tests/sim/runs/failover_cluster.hpp"
#include "topology/atomic_batch.hpp"

namespace dkv::sim {

namespace {

// Shorter than the servers' deadlines, so that a retry meets its running transaction.
constexpr Duration kBatchTimeout = 900ms;
// Drift, and the shift of a shard's clock by a failover or a migration.
constexpr Duration kExpiryClockError = 600ms;
constexpr std::uint64_t kTransactionClientId = 700'000;

NodeId home_primary(const Topology& topology, const Batch& batch) {
  return topology.find_shard(topology.owner_of(home_key(topology, batch.operations)))->primary;
}

}  // namespace

TransactionClient::CallId TransactionClient::submit(Batch batch, std::function<void(CallId)> done) {
  for (const Operation& operation : batch.operations) {
    if (!operation.is_prefix) keys_.insert(operation.key);
  }
  const TopologyPtr topology = batch.topology ? std::exchange(batch.topology, nullptr) : cluster_.newest();
  history_.push_back({.operations = batch.operations,
                      .invoked = cluster_.world().now().time_since_epoch(),
                      .needs_versions = !batch.answers_early || batch.has_session});
  calls_.push_back({std::move(batch), std::move(done)});
  send(calls_.size() - 1, *topology);
  return calls_.size() - 1;
}

void TransactionClient::resend(CallId id) { send(id, *cluster_.newest()); }

void TransactionClient::send(CallId id, const Topology& topology) {
  Call& call = calls_[id];
  DKV_ASSERT(!call.is_released);
  const Batch& batch = call.batch;
  rpc::Request request;
  request.operations = batch.operations;
  request.atomic = batch.is_atomic;
  request.answers_early = batch.answers_early;
  request.ack = batch.ack;
  if (batch.has_session) request.session = std::make_shared<const Session>();
  if (batch.is_idempotent) {
    request.client_id = kTransactionClientId;
    (batch.is_atomic ? request.number : request.operations.front().number) = id + 1;
  }
  SimWorld& world = cluster_.world();
  const std::size_t number = ++call.sends;
  history_[id].is_refused = false;
  world.ask(home_primary(topology, batch), std::move(request),
            [this, id, number](const rpc::Reply& reply) { on_reply(id, number, reply); });
  world.at(world.now() + kBatchTimeout, [this, id, number] { on_setback(id, number); });
}

void TransactionClient::on_reply(CallId id, std::size_t send_number, const rpc::Reply& reply) {
  Call& call = calls_[id];
  const OperationResult failure = outcome_of(reply);
  call.replies += failure.code != Errc::unknown_outcome;
  switch (failure.code) {
    case Errc::ok:
      if (call.batch.has_session) read_own_writes(call.batch, reply);
      [[fallthrough]];
    case Errc::condition_failed:
      return on_answer(id, std::get<std::vector<OperationResult>>(reply.body));
    case Errc::moved:
    case Errc::unavailable:
    case Errc::overloaded:
    case Errc::disk_full:
      history_[id].is_refused = ++call.refusals == call.sends;
      break;
    case Errc::unknown_outcome:
    case Errc::corrupt:
      break;
    default:
      cluster_.violated("a batch failed with " + std::string(name_of(failure.code)) + ", " + failure.message +
                        ": " + describe(history_[id]));
  }
  SimWorld& world = cluster_.world();
  world.at(world.now() + world.random().between(Duration{5ms}, Duration{150ms}),
           [this, id, send_number] { on_setback(id, send_number); });
}

void TransactionClient::on_answer(CallId id, std::vector<OperationResult> results) {
  Call& call = calls_[id];
  linear::Transaction& transaction = history_[id];
  if (is_answered(id)) {
    const auto is_same = [&](const OperationResult& a, const OperationResult& b) {
      return a.code == b.code && a.value == b.value &&
             (a.version == b.version || !transaction.needs_versions);
    };
    if (!call.batch.is_idempotent || std::ranges::equal(results, transaction.results, is_same)) return;
    linear::Transaction second = transaction;
    second.results = std::move(results);
    if (second_outcome_.empty()) second_outcome_ = describe(transaction) + "\n    " + describe(second);
    return;
  }
  transaction.results = std::move(results);
  transaction.returned = cluster_.world().now().time_since_epoch();
  const bool has_run = std::ranges::all_of(transaction.results, is_answer, &OperationResult::code);
  const TopologyPtr newest = cluster_.newest();
  if (has_run && !is_within(*newest, newest->owner_of(transaction.operations[0].key), transaction.operations))
    ++cluster_.result().transactions;
  if (call.done) std::exchange(call.done, {})(id);
}

void TransactionClient::on_setback(CallId id, std::size_t send_number) {
  Call& call = calls_[id];
  if (is_answered(id) || send_number != call.sends) return;
  if (call.batch.is_retried) return resend(id);
  if (call.done) std::exchange(call.done, {})(id);
}

void TransactionClient::read_own_writes(const Batch& batch, const rpc::Reply& reply) {
  if (!reply.session) return cluster_.violated("an answer lacks its session");
  const auto& results = std::get<std::vector<OperationResult>>(reply.body);
  const TopologyPtr newest = cluster_.newest();
  for (std::size_t i = 0; i < results.size(); ++i) {
    const std::string_view key = batch.operations[i].key;
    const ShardInfo& shard = *newest->find_shard(newest->owner_of(key));
    if (!writes(batch.operations[i]) || results[i].code != Errc::ok || shard.replicas.empty()) continue;
    rpc::Request read;
    read.operations = {linear::op::get(key)};
    read.read = ReadMode::replica;
    read.session = reply.session;
    cluster_.world().ask(shard.replicas[cluster_.random().below(shard.replicas.size())], std::move(read),
                         [this, key, written = results[i].version](const rpc::Reply& answer) {
                           session_reads_.push_back({key, written, single_result(answer)});
                         });
  }
}

void TransactionClient::release(CallId id) {
  Call& call = calls_[id];
  if (!is_answered(id) || call.replies < call.sends) return;
  call.is_released = true;
  const TopologyPtr newest = cluster_.newest();
  const ShardId shard = newest->owner_of(home_key(*newest, call.batch.operations));
  cluster_.world().ask(newest->find_shard(shard)->primary,
                       release_request(shard, {kTransactionClientId, id + 1, id + 2}),
                       [](const rpc::Reply&) {});
}

void TransactionClient::note_read(const std::string& key, const OperationResult& result, TimePoint asked) {
  calls_.emplace_back();
  history_.push_back({{linear::op::get(keep(key))},
                      asked.time_since_epoch(),
                      {result},
                      cluster_.world().now().time_since_epoch()});
}

// ---- what must hold in the end

void TransactionClient::read_all() {
  for (const std::string_view key : keys_)
    submit({.operations = {linear::op::get(key)}, .is_atomic = false, .is_retried = true});
}

void TransactionClient::judge(const std::map<ShardId, Position>& ends) {
  for (const auto& [shard, end] : ends) check_nothing_stays(shard);
  for (CallId id = 0; id < calls_.size(); ++id) {
    if (calls_[id].batch.is_retried && !is_answered(id))
      return cluster_.violated("a batch is never answered: " + describe(history_[id]));
  }
  const TopologyPtr newest = cluster_.newest();
  if (std::ranges::any_of(keys_,
                          [&](std::string_view key) { return cluster_.is_weak(newest->owner_of(key)); }))
    return;
  if (!second_outcome_.empty())
    cluster_.violated("an idempotent batch has two outcomes:\n    " + second_outcome_);
  const linear::Writes committed = cluster_.logs().writes(kKeys, ends);
  const std::string problem = check_serializable(history_, committed, kExpiryClockError);
  problem.empty() ? check_session_reads(committed) : cluster_.violated("not serializable: " + problem);
}

void TransactionClient::check_session_reads(const linear::Writes& committed) {
  for (const SessionRead& read : session_reads_) {
    const auto explains = [&](const linear::Write& write) {
      return write.version >= read.written &&
             (read.result.code == Errc::ok ? write.version == read.result.version : !write.value);
    };
    if (!is_answer(read.result.code) || std::ranges::any_of(committed.at(std::string(read.key)), explains))
      continue;
    cluster_.violated("a replica shows a session an older " + std::string(read.key) + " than its write of " +
                      to_string(read.written));
  }
}

void TransactionClient::check_nothing_stays(ShardId shard) {
  const NodeId node = cluster_.leader(shard);
  PrimaryActor& primary = *cluster_.member(node, shard)->primary();
  const std::string name = "in the end shard " + std::to_string(shard.value);
  if (const std::uint64_t pending = status_of(primary, cluster_.world().now_at(node)).transactions.pending)
    cluster_.violated(name + " has " + std::to_string(pending) + " transactions, locks or waiters");
  const auto scanned = primary.copy().records().scan(kTransactionPrefix, [&](const RecordView& record) {
    if (record.key.starts_with(kTransactionPrefix))
      cluster_.violated(name + " has an intent, receipt or decision of " + to_string(record.version));
    return false;
  });
  if (!scanned) cluster_.violated(name + " cannot be read: " + scanned.error().message);
}

}  // namespace dkv::sim
