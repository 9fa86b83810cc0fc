// The newest outcomes of the clients that send releases. Such an outcome is needed for a few milliseconds, so
// a ShardCopy holds it here, and it never reaches the memtable or the store.
//
// Whatever was not released must be spilled to the memtable before records are checkpointed or sent to
// another copy (R27).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_map>

#include "actors/store/memtable.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv {

class HeldOutcomes {
 public:
  struct Held {
    OutcomeKey key;
    std::uint64_t number = 0;
    Position version;
    std::uint64_t expires_ms = 0;
    std::string value;
  };

  /// Nothing is added once bytes() has reached `max_bytes`. The table of clients has the same limit.
  explicit HeldOutcomes(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  /// False if the outcome belongs in the memtable: its client sends no releases, its number is not the
  /// client's highest, or there is no room.
  bool accepts(OnceId id) const;
  /// Adds the outcome if it accepts it, and returns whether it did. These three require is_outcome_key(key).
  bool add(std::string_view key, const Record& record);
  /// The result is newer than any memtable's record, and valid until the next change.
  const Held* find(std::string_view key) const;
  void erase(std::string_view key);

  /// Drops the released outcomes, and holds the client's next ones. Earlier ones are spilled, because the
  /// client has given up releasing them.
  void release(const Release& release, Memtable& to);
  /// Also forgets the clients that had nothing held.
  void spill(Memtable& to);
  void clear();

  /// About what the outcomes would take in a memtable.
  std::size_t bytes() const { return bytes_; }

 private:
  using Queue = std::deque<Held>;  // ascending by number

  bool fits(const Queue& queue, std::uint64_t number) const;
  static Queue::const_iterator locate(const Queue& queue, std::string_view key);
  void pop(Queue& queue, Memtable* spill_to);

  std::size_t max_bytes_;
  std::unordered_map<std::uint64_t, Queue> clients_;
  std::size_t bytes_ = 0;
};

}  // namespace dkv
