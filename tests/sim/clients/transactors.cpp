#include "tests/sim/clients/transactors.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "tests/linearizability/batches.hpp"

namespace dkv::sim {

namespace {

namespace op = linear::op;

constexpr std::size_t kTransactors = 6;
// The keys of the last one share a slot.
constexpr std::array<std::string_view, 3> kKeyGroups = {"txn/a/", "txn/b/", "txn/{c}/"};
constexpr std::array<std::string_view, 3> kContentTypes = {"", "text/a", "text/b"};

}  // namespace

Transactors::Transactors(FailoverCluster& cluster, std::uint64_t seed, TimePoint faults_end)
    : cluster_(cluster),
      client_(cluster.transactions()),
      random_(seed ^ 0x7a5),
      faults_end_(faults_end),
      topologies_(kTransactors) {
  for (std::uint64_t left = any_of({4, 8, 12}); left > 0; --left) {
    const std::string_view group = kKeyGroups.at(left % 5 == 0 ? 2 : left % 2);
    keys_.push_back(client_.keep(std::string(group) + std::to_string(100 * random_.below(100) + left)));
  }
  for (std::size_t client = 0; client < kTransactors; ++client) act_later(client);
}

void Transactors::expect_progress() {
  if (finished_ < kTransactors)
    cluster_.violated("transaction client " + std::to_string(finished_) + " starves");
}

void Transactors::act_later(std::size_t client) {
  SimWorld& world = cluster_.world();
  const Duration most = world.now() < faults_end_ ? longest_pause_ : Duration{10ms};
  world.at(world.now() + random_.between(Duration{}, most), [this, client] { act(client); });
}

void Transactors::act(std::size_t client) {
  if (finished_ == kTransactors) return;
  const bool is_last = cluster_.world().now() >= faults_end_ && client == finished_;
  Batch batch = is_last ? batch_on_all_keys() : random_batch();
  if (!topologies_[client]) topologies_[client] = cluster_.newest();
  batch.topology = topologies_[client];
  const bool is_idempotent = batch.is_idempotent;
  client_.submit(std::move(batch), [this, client, is_last, is_idempotent](TransactionClient::CallId id) {
    finished_ += is_last;
    if (is_idempotent) follow_up(id);
    on_done(client, id);
  });
}

/// A delayed duplicate, or a release.
void Transactors::follow_up(TransactionClient::CallId id) {
  SimWorld& world = cluster_.world();
  if (!one_in(4)) return client_.release(id);
  const Duration most = one_in(2) ? 20ms : 3000ms;
  if (world.now() + most < faults_end_)
    world.at(world.now() + random_.between(Duration{}, most), [this, id] { client_.resend(id); });
}

void Transactors::on_done(std::size_t client, TransactionClient::CallId id) {
  const linear::Transaction& transaction = client_[id];
  if (!client_.is_answered(id) || transaction.returned - transaction.invoked > 100ms || one_in(10))
    topologies_[client].reset();
  for (std::size_t i = 0; i < transaction.results.size(); ++i) {
    const Operation& operation = transaction.operations[i];
    const OperationResult& result = transaction.results[i];
    if (result.code != Errc::ok || operation.code == OpCode::check) continue;
    if (operation.is_prefix) {
      etags_[operation.key] = result.version;
    } else {
      seen_[operation.key] = {result.version,
                              operation.code == OpCode::put ? operation.value : client_.keep(result.value)};
    }
  }
  act_later(client);
}

// ---- batches

Batch Transactors::batch_on_all_keys() {
  Batch batch{.operations = {}, .is_idempotent = one_in(2), .is_retried = true};
  for (const std::string_view key : keys_)
    batch.operations.push_back(batch.is_idempotent ? op::add(key, ++numbers_) : op::get(key));
  return batch;
}

Batch Transactors::random_batch() {
  Batch batch{.operations = {}, .is_atomic = random_.below(10) >= plain_in_ten_};
  const bool may_get = one_in(2);  // an idempotent batch has none
  if (batch.is_atomic && one_in(4)) batch.operations.push_back(random_prefix(may_get));
  const std::size_t size = batch.is_atomic ? 2 + random_.below(3) : 1;
  while (batch.operations.size() < size) batch.operations.push_back(random_operation(may_get));
  const bool has_writes = std::ranges::any_of(batch.operations, writes);
  batch.is_idempotent = has_writes && !may_get;
  batch.is_retried = (batch.is_idempotent || !has_writes) && !one_in(4);
  batch.answers_early = batch.is_atomic && one_in(2);
  batch.has_session = one_in(4);
  return batch;
}

Operation Transactors::random_operation(bool may_get) {
  const std::string_view key = keys_[random_.below(keys_.size())];
  if (random_.below(10) < writes_in_ten_) return random_write(key);
  if (!may_get || one_in(6)) return op::check(key, random_condition(key, true));
  Operation get = op::get(key);
  get.tells_type = one_in(2);
  return get;
}

Operation Transactors::random_write(std::string_view key) {
  const std::int64_t number = ++numbers_;
  const std::uint64_t ttl_ms = random_.between(std::uint64_t{1}, one_in(2) ? 200 : 3'000);
  const std::uint64_t kind = random_.below(16);
  Operation write = op::add(key, number);
  if (kind < 2) {
    write = op::remove(key);
  } else if (kind < 3) {
    write = op::with_ttl({OpCode::touch, key, {}}, ttl_ms);
  } else if (kind < 8) {
    write = op::put(key, client_.keep(std::to_string(number)));
    write.content_type = kContentTypes.at(random_.below(kContentTypes.size()));
    if (one_in(6)) write.ttl.kind = Ttl::Kind::keep;
  } else if (kind < 12) {
    write = op::add(key, one_in(2) ? number : -number, {.min = 0, .max = 4 * number});
  }
  if (kind_of(write.code).takes_ttl && one_in(4)) write = op::with_ttl(write, ttl_ms);
  if (one_in(8)) write.condition = random_condition(key, !kind_of(write.code).needs_record);
  return write;
}

Operation Transactors::random_prefix(bool may_get) {
  const std::string_view prefix =
      one_in(4) ? TransactionClient::kKeys : kKeyGroups.at(random_.below(kKeyGroups.size()));
  return op::on_prefix(may_get && !one_in(4) ? op::get(prefix)
                                             : op::check(prefix, {Condition::Kind::version, etags_[prefix]}));
}

Condition Transactors::random_condition(std::string_view key, bool may_be_missing) {
  const Seen& seen = seen_[key];
  if (may_be_missing && (seen.value.empty() || one_in(10))) return {Condition::Kind::missing};
  if (one_in(3)) return {Condition::Kind::exists};
  if (seen.version != Position{} && one_in(2)) return {Condition::Kind::version, seen.version};
  return {Condition::Kind::value, {}, seen.value};
}

}  // namespace dkv::sim
