#include "gateway/client/requests/batch_table.hpp"

#include <memory>
#include <utility>

namespace dkv::client {

namespace {
// Ended batches that are kept for the next; and what one of them may keep of operations, keys and values.
constexpr std::size_t kMaxSpareBatches = 4096;
constexpr std::size_t kMaxSpareOperations = 64;
constexpr std::size_t kMaxSpareBytes = 8192;
}  // namespace

Batch& BatchTable::begin() {
  if (free_.empty()) {
    DKV_ASSERT(!is_full());
    free_.push_back(static_cast<std::uint32_t>(slots_.size()));
    slots_.emplace_back();
  }
  const std::uint32_t slot = free_.back();
  free_.pop_back();
  Batch& batch = slots_[slot];
  batch.ticket = Ticket{++begun_ << kSlotBits | slot};
  batch.older = youngest_;
  batch.younger = nullptr;
  (youngest_ == nullptr ? oldest_ : youngest_->younger) = &batch;
  youngest_ = &batch;
  if (next_due_ == nullptr) next_due_ = &batch;
  return batch;
}

void BatchTable::drop_deadline(Batch& batch) {
  if (next_due_ == &batch) next_due_ = batch.younger;
  if (std::exchange(batch.has_own_deadline, false)) own_deadlines_.erase({batch.deadline, &batch});
}

void BatchTable::set_own_deadline(Batch& batch, Time deadline) {
  batch.deadline = deadline;
  batch.has_own_deadline = true;
  own_deadlines_.emplace(deadline, &batch);
}

void BatchTable::unlink(Batch& batch) {
  drop_deadline(batch);
  if (batch.wait) return;
  (batch.older == nullptr ? oldest_ : batch.older->younger) = batch.younger;
  (batch.younger == nullptr ? youngest_ : batch.younger->older) = batch.older;
}

void BatchTable::set_wait(Batch& batch, const BatchWait& wait, Time deadline) {
  unlink(batch);
  batch.wait = std::make_unique<BatchWait>(wait);
  set_own_deadline(batch, deadline);
}

void BatchTable::extend_most_urgent(Time deadline) {
  Batch& batch = *most_urgent();
  drop_deadline(batch);
  set_own_deadline(batch, deadline);
}

void BatchTable::end(Batch& batch) {
  unlink(batch);
  batch.wait.reset();
  const std::size_t slot = slot_of(batch.ticket);
  batch.ticket = {};
  batch.session.reset();
  batch.reserve_value = nullptr;
  const bool is_large =
      batch.order.capacity() > kMaxSpareOperations || batch.storage.capacity() > kMaxSpareBytes;
  if (is_large) {
    // Not assigned: a string that takes over an empty one keeps its memory.
    std::destroy_at(&batch);
    std::construct_at(&batch);
  }
  free_.push_back(static_cast<std::uint32_t>(slot));
  if (empty() && slots_.size() > kMaxSpareBatches) {
    slots_.clear();
    free_.clear();
  }
}

Batch* BatchTable::find(Ticket ticket) { return contains(ticket) ? &slots_[slot_of(ticket)] : nullptr; }

bool BatchTable::contains(Ticket ticket) const {
  const std::size_t slot = slot_of(ticket);
  return ticket.value != 0 && slot < slots_.size() && slots_[slot].ticket == ticket;
}

}  // namespace dkv::client
