// The batches that a client has under way, in the order of their deadlines. A look-up is one step, and a new
// batch takes an ended one's memory: with a thousand callers each of whom asks one thing at a time, that is
// what a client spends its time on.
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <vector>

#include "gateway/client/requests/batch.hpp"

namespace dkv::client {

class BatchTable {
 public:
  BatchTable() = default;
  BatchTable(const BatchTable&) = delete;
  BatchTable& operator=(const BatchTable&) = delete;

  /// A new one, or an ended one as it was then: all but its ticket is to be set. Stays where it is until
  /// end().
  Batch& begin();
  void end(Batch& batch);
  /// Makes it a waiting batch, whose deadline is out of the others' order, or changes that deadline.
  void set_wait(Batch& batch, const BatchWait& wait, Time deadline);
  /// Gives most_urgent() a later deadline. It keeps its age.
  void extend_most_urgent(Time deadline);
  /// nullptr when it has ended.
  Batch* find(Ticket ticket);
  bool contains(Ticket ticket) const;
  /// Of those that do not wait. nullptr when there is none.
  Batch* oldest() const { return oldest_; }
  /// The one with the earliest deadline. nullptr when there is none.
  Batch* most_urgent() const {
    if (own_deadlines_.empty()) return next_due_;
    const auto& [deadline, batch] = *own_deadlines_.begin();
    return next_due_ != nullptr && next_due_->deadline <= deadline ? next_due_ : batch;
  }
  bool empty() const { return size() == 0; }
  std::size_t size() const { return slots_.size() - free_.size(); }
  /// No more can begin.
  bool is_full() const { return size() == std::size_t{1} << kSlotBits; }

 private:
  /// A ticket says which slot its batch is in, below how many were begun before it.
  static constexpr unsigned kSlotBits = 24;
  static std::size_t slot_of(Ticket ticket) { return ticket.value & ((1U << kSlotBits) - 1); }

  void unlink(Batch& batch);
  void drop_deadline(Batch& batch);
  void set_own_deadline(Batch& batch, Time deadline);

  std::deque<Batch> slots_;
  std::vector<std::uint32_t> free_;  // of them
  std::uint64_t begun_ = 0;
  Batch* oldest_ = nullptr;
  Batch* youngest_ = nullptr;
  Batch* next_due_ = nullptr;  // the oldest in the list that has not been extended
  /// The extended batches, and the waiting ones, which are not in the list.
  std::set<std::pair<Time, Batch*>> own_deadlines_;
};

}  // namespace dkv::client
