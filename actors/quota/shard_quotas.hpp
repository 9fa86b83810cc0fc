// A primary's part in the quotas: it keeps the shard's counts in the node's ledger, checks writes against the
// ledger, and evicts its part of each excess. Without quotas, writes do not call it.
//
// It locks the ledger for keys under a quota, and five times a second. Turns use what it has last read there.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "actors/execution/executor.hpp"
#include "actors/execution/quota_check.hpp"
#include "actors/quota/evictor.hpp"
#include "actors/quota/quota_options.hpp"

namespace dkv {

class PrefixCount;
struct QuotaCharge;

class ShardQuotas final : public QuotaCheck {
 public:
  /// The arguments must outlive it. It sets and clears `state.quotas`.
  ShardQuotas(PrimaryState& state, Executor& executor, const Journal& journal, const QuotaOptions& options);
  ~ShardQuotas() override;
  ShardQuotas(const ShardQuotas&) = delete;
  ShardQuotas& operator=(const ShardQuotas&) = delete;

  /// Call it when the primary begins to serve, and then for each topology, before any other event.
  void on_topology(TimePoint now);
  /// Call it for QuotaChanged.
  void on_changed() { has_news_ = true; }

  /// Requests the pages that tell the old sizes of the request's keys. False if that leaves `wait` pending.
  bool prepare(const rpc::Request& request, DiskWait& wait);
  /// Whether the request must wait until the primary gets QuotaChanged.
  bool must_wait(const rpc::Request& request, TimePoint now);
  std::optional<Error> refusal(const Operation& operation, std::size_t value_bytes, const WriteBatch& pending,
                               bool is_part) override;
  void before_event(const Event& event) override;

  /// Runs one step of counting and one of eviction. A key that `is_locked` is not evicted.
  void tick(TimePoint now, bool may_write, const CopyRecords::Passer& is_locked, Effects& out);
  TimePoint wake_at() const;

 private:
  struct Entry {
    std::unique_ptr<PrefixCount> count;
    Entry* outer = nullptr;          // the next quota that covers all its keys
    std::int64_t pending_bytes = 0;  // what the batch in Pending adds
    std::uint64_t excess = 0;        // of the quota, when the victims were last marked
    bool must_look = false;          // for victims, and to mark them
    bool is_busy = false;            // it is in busy_
  };
  /// How far a request's pending writes have been added up.
  struct Pending {
    std::uint64_t batch = UINT64_MAX;
    std::size_t events = 0;
    std::map<std::string_view, std::uint64_t> bytes{};  // of each key that they write
  };

  Entry* innermost(std::string_view key);
  std::optional<QuotaCharge> stored_charge(std::string_view key) const;
  std::uint64_t bytes_after(const WriteBatch& pending, std::string_view key);
  TimePoint due_at(const Entry& entry) const;
  bool may_look(const Entry& entry) const;
  void work_on(Entry& entry, TimePoint now, const CopyRecords::Passer& is_locked, Effects& out);
  // These require the ledger's lock.
  void publish(Entry& entry);
  void refresh(Entry& entry);
  void refresh_all(TimePoint now);
  void refresh_active();

  PrimaryState& state_;
  const Journal& journal_;
  const QuotaOptions& options_;
  QuotaLedger& ledger_;
  Evictor evictor_;
  std::vector<Entry> entries_;  // ordered by prefix
  std::deque<Entry*> busy_;     // those with work, which take turns
  std::uint64_t slots_hash_ = 0;
  bool is_current_ = false;       // the ledger knows of no later primary
  TimePoint stalls_at_ = kNever;  // set while it may not evict
  bool is_stalled_ = false;       // the other shards no longer wait for it
  bool has_news_ = false;
  bool must_wake_actor_ = false;
  TimePoint publish_at_ = kNever;
  Pending pending_;
};

}  // namespace dkv
