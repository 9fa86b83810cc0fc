// The records of one shard under one quota. It counts them in key order, in bounded steps, and follows every
// change to those that it has passed.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "actors/execution/primary_state.hpp"
#include "actors/execution/read_errors.hpp"
#include "actors/quota/quota_account.hpp"
#include "actors/quota/victim_queue.hpp"

namespace dkv {

/// What a key takes from a quota.
struct QuotaCharge {
  std::uint64_t bytes = 0;  // of key and value; 0: it has no record
  std::uint64_t expires_ms = 0;
};

class PrefixCount {
 public:
  /// `state` and `options` must outlive it. Only this call requires the ledger's lock.
  PrefixCount(const PrimaryState& state, const QuotaOptions& options, std::shared_ptr<QuotaAccount> account);

  QuotaAccount& account() const { return *account_; }
  const std::string& prefix() const { return prefix_; }
  /// Whether the key is a user's, is under the quota, and belongs to this shard.
  bool covers(std::string_view key) const;
  /// Null unless the quota evicted when the count began.
  VictimQueue* victims() { return victims_ ? &*victims_ : nullptr; }
  /// It names a victim only if the shard `may_evict`.
  peer::QuotaSum sum(bool may_evict) const;

  /// Requires covers(key).
  void on_change(std::string_view key, QuotaCharge before, QuotaCharge after);
  /// A change has replaced a record that could not be read, so the next step counts from the start.
  void doubt() { is_in_doubt_ = true; }
  /// Puts marks into sum() for the first `bytes` of the victims, without each key that `is_locked`.
  void mark_victims(std::uint64_t bytes, const CopyRecords::Passer& is_locked);
  /// Whether the victim was written after most of the keys that outlive it.
  bool is_new(const VictimQueue::Victim& victim) const;
  bool has_work() const;
  /// Runs one step of the count, or of the search for victims. Requires now >= wake_at().
  void step(TimePoint now, Effects& out);
  TimePoint wake_at() const;

 private:
  void add(std::string_view key, QuotaCharge charge, std::uint64_t added_at);
  void subtract(std::string_view key, QuotaCharge charge);
  bool is_evictable(QuotaCharge charge) const { return charge.expires_ms != 0 || !options_.rules.only_ttl; }
  Result<void> count_next();

  const PrimaryState& state_;
  const QuotaOptions& options_;
  std::shared_ptr<QuotaAccount> account_;
  std::string prefix_;
  peer::QuotaSum sum_;
  std::string next_key_;  // where the count goes on
  std::optional<VictimQueue> victims_;
  bool is_in_doubt_ = false;
  bool are_victims_locked_ = false;  // all that the queue can hold
  std::uint64_t added_bytes_ = 0;    // a running total of the puts
  TimePoint not_before_{};
  DiskWait disk_;
  ReadErrors errors_;
};

}  // namespace dkv
