// Divides a node's free disk space among its copies. Each copy claims what its accepted writes will still
// need in the log and the store, so that no two writes count on the same bytes. See "Full disk" in README.md.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include "actors/flow/budget.hpp"
#include "actors/runtime/time.hpp"
#include "actors/safety_rule.hpp"
#include "actors/store/store.hpp"
#include "messages/peer/peer.hpp"

namespace dkv {

struct DiskRules {
  SafetyRule claims{};         // F1: a write must fit beside all that the node has accepted
  SafetyRule replica_room{};   // F2: and on every in-sync replica
  SafetyRule log_tail{};       // F3: a log on a full disk keeps its newest events
  SafetyRule deletes_first{};  // F4: deletes join a checkpoint that does not fit
  SafetyRule catch_up{};       // F5: a replica may use the reserve to finish catching up
  SafetyRule left_out{};       // F8: a replica that is not in sync takes new events only while they fit
};

/// Shared by the durable copies of a node. Thread-safe.
struct DiskLedger {
  BudgetPtr copies = make_budget();
  BudgetPtr claims = make_budget();
  BudgetPtr uncommitted = make_budget();  // of its primaries
  /// The total by which claims have been lowered. It rises before they fall, so read it after them.
  std::atomic<std::uint64_t> settled_bytes = 0;
  std::atomic<TimePoint> reclaims_until{};  // checkpoints and log trimming may still free space
  std::atomic<TimePoint> stuck_until{};     // a checkpoint does not fit

  void note_report(NodeId node, const peer::Headroom& headroom, TimePoint now);
  /// The latest report of another node, through whichever shard.
  std::optional<peer::Headroom> report_of(NodeId node) const;

 private:
  struct Report {
    peer::Headroom headroom;
    TimePoint heard_at;
  };
  mutable std::mutex mutex_;
  std::map<NodeId, Report> reports_;
};

class DiskBudget {
 public:
  /// What a copy has accepted, but not yet checkpointed.
  struct Pending {
    std::uint64_t store_bytes = 0;  // the most that the store may grow
    std::uint64_t log_bytes = 0;
    int failed_checkpoints = 0;  // in a row, for lack of space
  };

  /// `store` must outlive it.
  DiskBudget(const Store& store, std::shared_ptr<DiskLedger> ledger, DiskRules rules);

  /// Counts an event. True if raise_claim() is due; calling it for every event would be too slow.
  bool add_event(std::uint64_t bytes) { return (unclaimed_bytes_ += bytes) >= kClaimStepBytes; }
  void raise_claim(std::uint64_t store_bytes);
  /// Call one of these each turn, with the size of a primary's or a replica's frames in flight.
  void set_uncommitted(std::uint64_t bytes) { uncommitted_.set(in_flight_bytes_ = bytes); }
  void set_unapplied(std::uint64_t bytes);
  /// Call it each turn. It measures the disk when that is due.
  void tick(const Pending& pending, TimePoint now);
  void on_freeze(std::uint64_t log_bytes, TimePoint now);
  /// `store_bytes` is what remains pending. What the checkpoint has written stays claimed until it is
  /// measured.
  void on_checkpoint(std::uint64_t store_bytes);

  /// Store::room(), as last measured.
  std::uint64_t room() const { return level_.room; }
  /// DiskLevel::reserve, as last measured.
  std::uint64_t reserve() const { return level_.reserve; }
  /// room() without the claims of the node's other copies.
  std::uint64_t own_room() const;
  /// No write may add data, and only deletes or more space can change that.
  bool is_full() const { return is_full_; }
  peer::Headroom headroom() const;
  /// Why a write of `bytes` does not fit on this disk: overloaded, or disk_full. A large write that fits
  /// is claimed at once, until the turn ends, because copies on other threads may be asking too.
  std::optional<Error> refusal(std::uint64_t bytes) const;
  /// What the node's primaries have in flight, without the write that refusal() has just let pass.
  std::uint64_t uncommitted_on_node() const {
    return ledger_->uncommitted->used() - uncommitted_promise_.amount();
  }
  /// Whether a catching-up replica can take `bytes` by using the reserve.
  bool fits_reserve(std::uint64_t bytes) const;
  /// Whether the active memtable, which stands for `log_bytes`, should be checkpointed to free space.
  bool wants_checkpoint(std::uint64_t log_bytes, bool has_removals, TimePoint now) const;
  /// How much checkpointed log the copy keeps while the disk is low.
  std::uint64_t log_tail_bytes() const;

  DiskLedger& ledger() const { return *ledger_; }
  const DiskRules& rules() const { return rules_; }

 private:
  static constexpr std::uint64_t kClaimStepBytes = std::uint64_t{16} << 10;

  void claim_at_least(std::uint64_t store_bytes);
  void promise(std::uint64_t bytes) const;
  void measure(const Pending& pending, TimePoint now);
  void judge(const Pending& pending, TimePoint now);
  std::uint64_t ever_claimed() const;

  const Store* store_;
  std::shared_ptr<DiskLedger> ledger_;
  DiskRules rules_;
  Reservation membership_{ledger_->copies};
  Reservation claim_{ledger_->claims};
  Reservation uncommitted_{ledger_->uncommitted};
  mutable Reservation promise_{ledger_->claims};  // see refusal()
  mutable Reservation uncommitted_promise_{ledger_->uncommitted};
  std::uint64_t claimed_bytes_ = 0;
  std::uint64_t store_bytes_ = 0;  // of claimed_bytes_
  std::uint64_t unclaimed_bytes_ = 0;
  std::uint64_t unmeasured_bytes_ = 0;  // of the log and the store, that level_ may not include
  std::uint64_t in_flight_bytes_ = 0;
  DiskLevel level_;
  std::uint64_t settled_at_measure_ = 0;
  std::uint64_t claimed_at_measure_ = 0;  // of ever_claimed()
  TimePoint measures_at_{};
  TimePoint checkpoints_at_{};
  std::optional<TimePoint> had_room_at_;
  bool follows_large_checkpoint_ = false;
  bool is_reclaiming_ = false;
  bool is_stuck_ = false;
  bool is_full_ = false;
};

}  // namespace dkv
