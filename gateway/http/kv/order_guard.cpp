#include "gateway/http/kv/order_guard.hpp"

#include <algorithm>
#include <map>
#include <string>

#include "messages/once.hpp"

namespace dkv::http {

namespace {

/// The guard of a batch, without its key.
Operation guard_for(std::span<const Operation> operations) {
  std::uint64_t unordered = 0;
  std::uint64_t ordered = 0;
  for (std::size_t i = 0; i < operations.size(); ++i) {
    if (!writes(operations[i])) continue;
    Operation write = operations[i];
    write.number = 0;
    const std::uint64_t hash = fingerprint({&write, 1});
    unordered += hash;
    ordered += hash * (2 * i + 1);
  }
  Operation guard{OpCode::remove, {}, {}};
  // The first number has 63 bits, and the batch's own follow it.
  guard.number = operations.front().number + kMaxOperations + (unordered >> 2);
  guard.condition = {Condition::Kind::version, {Epoch{UINT64_MAX}, Seq{ordered}}};
  return guard;
}

}  // namespace

std::unique_ptr<OrderGuard> OrderGuard::of(const rpc::Request& batch, const ShardOf& shard_of) {
  const std::vector<Operation>& operations = batch.operations;
  if (batch.atomic || batch.client_id == 0 || operations.size() < 2) return nullptr;
  // A shard's guard is on its lowest key. So the first guard stays the same when slots move.
  std::map<std::string_view, std::string> shard_of_key;
  for (const Operation& operation : operations) {
    if (writes(operation) && check({OpCode::remove, operation.key, {}}, 0))
      shard_of_key.try_emplace(operation.key, shard_of(operation.key));
  }
  if (shard_of_key.empty()) return nullptr;
  auto made = std::make_unique<OrderGuard>();
  std::map<std::string_view, std::size_t> guard_of_shard;
  Operation guard = guard_for(operations);
  for (const auto& [key, shard] : shard_of_key) {
    if (!guard_of_shard.try_emplace(shard, made->guards_.size()).second) continue;
    guard.key = key;
    made->guards_.push_back(guard);
    ++guard.number;
  }
  for (const Operation& operation : operations) {
    const auto written = shard_of_key.find(operation.key);
    const auto found = guard_of_shard.find(written != shard_of_key.end() ? std::string_view(written->second)
                                                                         : shard_of(operation.key));
    const bool is_replica_read = !writes(operation) && batch.read == ReadMode::replica;
    made->guard_of_.push_back(found == guard_of_shard.end() || is_replica_read ? kUnguarded : found->second);
  }
  return made;
}

void OrderGuard::adapt(rpc::Request& batch) const {
  if (is_pending_) {
    batch.operations = guards_;
    return;
  }
  // An operation without a key is refused at once, and the others keep their positions.
  for (std::size_t i = 0; i < guard_of_.size(); ++i) {
    if (guard_of_[i] != kUnguarded && errors_[guard_of_[i]]) batch.operations[i].key = {};
  }
}

bool OrderGuard::take(rpc::Reply& reply) {
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (results == nullptr) return false;
  if (is_pending_) return take_guards(*results, reply);
  for (std::size_t i = 0; i < results->size(); ++i) {
    if (guard_of_[i] == kUnguarded) continue;
    if (const auto& error = errors_[guard_of_[i]])
      (*results)[i] = OperationResult::failed(error->code, error->message);
  }
  return false;
}

bool OrderGuard::take_guards(std::span<const OperationResult> results, rpc::Reply& reply) {
  if (const auto reused = std::ranges::find(results, Errc::reused, &OperationResult::code);
      reused != results.end()) {
    reply.body = Error{Errc::reused, reused->message};
    return false;
  }
  for (const OperationResult& result : results) {
    std::optional<Error>& error = errors_.emplace_back();
    if (result.code == Errc::unknown_outcome) {
      error = Error{Errc::unavailable, "the key's shard has not answered, and nothing was written; retry"};
    } else if (result.code != Errc::condition_failed && !is_answer(result.code)) {
      error = Error{result.code, result.message};
    }
  }
  is_pending_ = false;
  return true;
}

}  // namespace dkv::http
