// Deletes a primary's keys when their lease has ended, and tells other primaries about its own leases
// (README.md). All that it keeps is in memory, and can be rebuilt from the markers.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "actors/transaction/transaction_context.hpp"

namespace dkv {

class KeyLeases {
 public:
  /// All references must outlive it.
  KeyLeases(PrimaryState& state, Executor& executor, Outbox& outbox, LockTable& locks,
            const TransactionHost& host)
      : state_(state), executor_(executor), outbox_(outbox), locks_(locks), host_(host) {}

  /// Call with each event that the primary appends.
  void on_event(const Event& event) {
    if (is_reserved(event.key) && !event.is_of_move()) on_reserved_event(event);
  }

  // These require a serving primary that is not handing over.

  void on_news(const peer::KeyLeaseNews& news, TimePoint now);
  /// Call at the end of each turn, before its frame is sealed. Its work is bounded.
  void tick(TimePoint now, Effects& out);
  TimePoint wake_at() const;

 private:
  using States = std::vector<peer::KeyLeaseState>;
  /// A lease that has markers here.
  struct Followed {
    TimePoint due{};             // of the next question or deletion
    TimePoint ends_at = kNever;  // unless it is renewed
    bool has_ended = false;
    std::vector<std::string> stale_keys{};  // only without KeyLeaseRules::deletion_rereads
  };
  using At = std::map<LeaseId, Followed>::iterator;

  bool owns(SlotId slot) const { return state_.topology->slots[slot.value] == state_.self.shard; }
  bool serves(SlotId slot) const { return owns(slot) && !host_.is_held(slot); }

  void on_reserved_event(const Event& event);
  void follow_all();
  void follow(const LeaseId& lease);
  void schedule(At at, TimePoint due);
  void forget(At at);
  void learn(const peer::KeyLeaseState& news);
  void ask(At at, std::map<ShardId, States>& questions);
  std::vector<std::string> keys_of(const LeaseId& lease, std::size_t most) const;
  std::size_t delete_keys(At at, Effects& out);
  bool prepare(std::span<const std::string> keys);
  bool delete_key(std::string_view key, WorkingSet& records);

  void add_state(const LeaseId& lease, States& states) const;
  void send(ShardId shard, bool asks, std::span<const peer::KeyLeaseState> states);

  PrimaryState& state_;
  Executor& executor_;
  Outbox& outbox_;
  LockTable& locks_;
  const TransactionHost& host_;

  Epoch followed_epoch_;  // in which all markers were last looked at
  TimePoint now_{};
  std::map<LeaseId, Followed> followed_;
  std::set<std::pair<TimePoint, LeaseId>> due_;  // one for each of followed_
  States ended_;                                 // here, since the last tick
  DiskWait disk_;
};

}  // namespace dkv
