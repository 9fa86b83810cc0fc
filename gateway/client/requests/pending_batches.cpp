#include "gateway/client/requests/pending_batches.hpp"

#include <algorithm>
#include <random>

#include "gateway/client/requests/request_options.hpp"
#include "messages/check_beside_write.hpp"
#include "messages/limits.hpp"
#include "messages/order_guard.hpp"
#include "messages/own_bytes.hpp"
#include "topology/atomic_batch.hpp"

namespace dkv::client {

namespace {

// Memory for results that is kept for the next batches; and how many of them in one.
constexpr std::size_t kMaxSpares = 4096;
constexpr std::size_t kMaxSpareResults = 64;
// How long a new wait is retried while nodes are overloaded, if the deadline is not shorter.
constexpr std::chrono::milliseconds kAdmissionTime{5000};
constexpr std::chrono::milliseconds kWithdrawalTime{500};

/// Makes the operations that will be sent independent of the caller's buffers.
void copy_into_storage(Batch& batch) {
  const auto operation_at = [&](std::size_t i) -> Operation& { return batch.operations[batch.order[i]]; };
  own_bytes(batch.order.size(), operation_at, batch.storage);
}

/// Two clients draw the same id with a chance of 1 in 2^63.
OnceId first_once() {
  std::random_device random;
  return {(std::uint64_t{random()} << 32 | random()) | 1, 1};
}

}  // namespace

PendingBatches::PendingBatches(const ClientOptions& options) : options_(options), next_once_(first_once()) {}

Batch& PendingBatches::open(std::span<const Operation> operations, CallOptions how, bool atomic,
                            Storage storage) {
  OrderGuard guard;
  if (how.once && !how.fixed_order && !atomic && !how.wait)
    guard = OrderGuard::of(operations, how.once.number);
  Batch& batch = new_batch(operations.size() + guard.guards.size());
  batch.read = how.read;
  batch.ack = how.ack.value_or(options_.ack);
  batch.atomic = atomic;
  batch.answers_early = how.answers_early;
  batch.last_retry = how.last_retry;
  batch.value_room = atomic ? SIZE_MAX : how.most_value_bytes;
  batch.operations.assign(operations.begin(), operations.end());
  batch.operations.insert(batch.operations.end(), guard.guards.begin(), guard.guards.end());
  batch.guard_of = std::move(guard.guard_of);
  batch.session = std::move(how.session);
  batch.reserve_value = std::move(how.reserve_value);
  number_writes(batch, how);
  const auto refuse = [&](const char* why) {
    for (std::uint32_t place = 0; place < batch.operations.size(); ++place)
      batch.finish(place, OperationResult::failed(Errc::bad_request, why));
  };
  if (batch.once && batch.once.number > UINT64_MAX - operations.size()) {
    refuse("the idempotency number is too large for this batch");
  } else if (how.wait && (atomic || operations.size() != 1)) {
    refuse("only a single operation can wait, and not in an atomic batch");
  } else if (how.wait) {
    begin_wait(batch, how);
  } else if (atomic) {
    auto refused = refuse_batch(operations, kMaxValueBytes, static_cast<bool>(batch.once));
    for (std::uint32_t place = 0; place < refused.size(); ++place)
      batch.finish(place, std::move(refused[place]));
  } else if (has_check_and_write(operations)) {
    refuse(
        "a check stops the writes beside it only in an atomic batch; use execute_atomically(), or send the "
        "check separately");
  }
  for (std::uint32_t place = 0; place < batch.operations.size(); ++place) {
    if (batch.finished[place]) continue;
    Operation& operation = batch.operations[place];
    if (!kind_of(operation.code).takes_value) operation.value = {};
    if (auto legal = atomic ? Result<void>() : check_alone(operation, kMaxValueBytes); !legal) {
      batch.finish(place, OperationResult::failed(legal.error().code, legal.error().message));
      continue;
    }
    batch.order.push_back(place);
  }
  if (storage == Storage::copied) copy_into_storage(batch);
  return batch;
}

/// Only writes with an idempotency number may be sent again.
void PendingBatches::number_writes(Batch& batch, const CallOptions& how) {
  batch.once = how.once ? how.once : OnceId{};
  batch.has_callers_key = static_cast<bool>(how.once);
  const auto is_get = [](const Operation& operation) { return operation.code == OpCode::get; };
  if (!how.once && (options_.exactly_once || how.exactly_once || how.wait) &&
      std::ranges::any_of(batch.operations, is_unsafe_to_repeat) &&
      !(batch.atomic && std::ranges::any_of(batch.operations, is_get))) {
    batch.once = next_once_;
    next_once_.number += batch.operations.size();
  }
  batch.unanswered.assign(batch.once ? batch.operations.size() : 0, false);
  number_operations(std::span(batch.operations).first(batch.first_guard()), batch.once, batch.atomic);
}

void PendingBatches::begin_wait(Batch& batch, const CallOptions& how) {
  const Time now = Clock::now();
  const auto whole = std::clamp(*how.wait, {}, kLongestTimeout);
  const Time began = now - std::clamp(how.waited, {}, whole);
  // A node has admitted its HTTP clients' waits already, and a shard cannot tell their senders apart.
  const Time admit_by =
      options_.is_among_nodes ? Time::max() : now + std::min(options_.deadline, kAdmissionTime);
  const BatchWait wait{began, began + whole, how.known, now, admit_by};
  table_.set_wait(batch, wait, wait.ends + options_.deadline);
  if (is_automatic(batch.once)) releaser_.on_wait(batch);
}

void PendingBatches::withdraw(Batch& batch, std::size_t settling_flight) {
  BatchWait wait = *batch.wait;
  wait.withdraws = true;
  wait.settling_flight = settling_flight;
  table_.set_wait(batch, wait, std::min(batch.deadline, Clock::now() + kWithdrawalTime));
}

/// Resets a recycled batch.
Batch& PendingBatches::new_batch(std::size_t operations) {
  Batch& batch = table_.begin();
  if (!spare_results_.empty()) {
    batch.results = std::move(spare_results_.back());
    spare_results_.pop_back();
  }
  batch.results.resize(operations);
  batch.finished.assign(operations, false);
  batch.unfinished = operations;
  batch.began = Clock::now();
  batch.deadline = batch.began + options_.deadline;
  batch.cancel_at = Time::max();
  batch.abandoned = nullptr;
  batch.overtime = {};
  batch.order.clear();
  batch.order.reserve(operations);
  batch.setbacks = batch.moves = 0;
  batch.is_paced = batch.was_cut = false;
  batch.login_grace = {};
  batch.flights.clear();
  batch.replies = 0;
  batch.next_number = next_once_.number;
  return batch;
}

void PendingBatches::complete_if_done(Batch& batch) {
  if (batch.unfinished > 0) return;
  if (is_automatic(batch.once)) releaser_.on_end(batch);
  batch.results.resize(batch.first_guard());
  completed_.push_back({batch.ticket, std::move(batch.results)});
  table_.end(batch);
}

void PendingBatches::fail(const Share& share, const Error& why, bool unsent) {
  Batch* const batch = find(share.ticket);
  if (batch == nullptr) return;
  batch->finish_unanswered(share, why, unsent);
  complete_if_done(*batch);
}

bool PendingBatches::take_any(Completion& completion) {
  if (completed_.empty()) return false;
  std::swap(completion, completed_.front());
  auto& old = completed_.front().results;
  if (old.capacity() > 0 && old.capacity() <= kMaxSpareResults && spare_results_.size() < kMaxSpares) {
    old.clear();
    spare_results_.push_back(std::move(old));
  }
  completed_.pop_front();
  return true;
}

std::optional<Completion> PendingBatches::take(Ticket ticket) {
  const auto found = std::find_if(completed_.begin(), completed_.end(),
                                  [&](const auto& one) { return one.ticket == ticket; });
  if (found == completed_.end()) return std::nullopt;
  Completion completion = std::move(*found);
  completed_.erase(found);
  return completion;
}

std::optional<Release> PendingBatches::release_after(OnceId once, ShardId shard, std::size_t operations) {
  if (!is_automatic(once) || !releaser_.is_due_after(shard, operations)) return std::nullopt;
  const Batch* const oldest = table_.oldest();
  return releaser_.releasable(next_once_.client_id,
                              oldest != nullptr ? oldest->next_number : next_once_.number);
}

}  // namespace dkv::client
