#include "messages/order_guard.hpp"

#include <map>
#include <string>

#include "messages/once.hpp"

namespace dkv {

namespace {

/// The guard of a batch, without its key.
Operation guard_for(std::span<const Operation> operations, std::uint64_t number) {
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
  guard.number = number + kMaxOperations + (unordered >> 2);
  guard.condition = {Condition::Kind::version, {Epoch{UINT64_MAX}, Seq{ordered}}};
  return guard;
}

}  // namespace

std::unique_ptr<OrderGuard> OrderGuard::of(const rpc::Request& batch) {
  if (batch.atomic || batch.client_id == 0 || batch.operations.empty()) return nullptr;
  return of(batch.operations, batch.operations.front().number);
}

std::unique_ptr<OrderGuard> OrderGuard::of(std::span<const Operation> operations, std::uint64_t number) {
  // OnceId::of() gives no larger number. It would leave none for the guards.
  if (operations.size() < 2 || number > std::uint64_t{1} << 63) return nullptr;
  std::map<std::string_view, std::size_t> guard_of_key;
  for (const Operation& operation : operations) {
    if (writes(operation) && check({OpCode::remove, operation.key, {}}, 0)) guard_of_key[operation.key] = 0;
  }
  if (guard_of_key.empty()) return nullptr;
  auto made = std::make_unique<OrderGuard>();
  Operation guard = guard_for(operations, number);
  for (auto& [key, index] : guard_of_key) {
    index = made->guards_.size();
    guard.key = key;
    made->guards_.push_back(guard);
    ++guard.number;
  }
  for (const Operation& operation : operations) {
    const auto found = guard_of_key.find(operation.key);
    made->guard_of_.push_back(found != guard_of_key.end() && writes(operation) ? found->second : kUnguarded);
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
    if (refusal(i) != nullptr) batch.operations[i].key = {};
  }
}

bool OrderGuard::take(rpc::Reply& reply) {
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (results == nullptr) return false;
  if (is_pending_) {
    take_guards(*results);
    return true;
  }
  for (std::size_t i = 0; i < results->size(); ++i) {
    if (const Error* error = refusal(i)) (*results)[i] = OperationResult::failed(error->code, error->message);
  }
  return false;
}

const Error* OrderGuard::refusal(std::size_t position) const {
  const std::size_t guard = guard_of_[position];
  return guard != kUnguarded && errors_[guard] ? &*errors_[guard] : nullptr;
}

void OrderGuard::take_guards(std::span<const OperationResult> results) {
  for (const OperationResult& result : results) {
    std::optional<Error>& error = errors_.emplace_back();
    if (result.code == Errc::unknown_outcome) {
      error = Error{Errc::unavailable, "the key's shard has not answered, and nothing was written; retry"};
    } else if (result.code != Errc::condition_failed && !is_answer(result.code)) {
      error = Error{result.code, result.message};
    }
  }
  is_pending_ = false;
}

}  // namespace dkv
