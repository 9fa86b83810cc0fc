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

OrderGuard OrderGuard::of(std::span<const Operation> operations, std::uint64_t number) {
  // OnceId::of() gives no larger number. It would leave none for the guards.
  if (operations.size() < 2 || number > std::uint64_t{1} << 63) return {};
  std::map<std::string_view, std::uint32_t> guard_of_key;
  for (const Operation& operation : operations) {
    if (writes(operation) && check({OpCode::remove, operation.key, {}}, 0)) guard_of_key[operation.key] = 0;
  }
  if (guard_of_key.empty()) return {};
  OrderGuard made;
  Operation guard = guard_for(operations, number);
  for (auto& [key, index] : guard_of_key) {
    index = static_cast<std::uint32_t>(made.guards.size());
    guard.key = key;
    made.guards.push_back(guard);
    ++guard.number;
  }
  for (const Operation& operation : operations) {
    const auto found = guard_of_key.find(operation.key);
    const bool is_guarded = found != guard_of_key.end() && writes(operation);
    made.guard_of.push_back(is_guarded ? std::optional(found->second) : std::nullopt);
  }
  return made;
}

std::optional<OperationResult> OrderGuard::refusal(const OperationResult& of_guard) {
  if (of_guard.code == Errc::condition_failed || is_answer(of_guard.code)) return std::nullopt;
  if (of_guard.code != Errc::unknown_outcome) return OperationResult::failed(of_guard.code, of_guard.message);
  return OperationResult::failed(Errc::unavailable,
                                 "the key's shard has not answered, and nothing was written; retry");
}

}  // namespace dkv
