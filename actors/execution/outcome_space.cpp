#include "actors/execution/outcome_space.hpp"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>
#include <xxhash.h>

#include "actors/execution/idempotent_write.hpp"
#include "actors/execution/operations.hpp"
#include "messages/compat.hpp"
#include "messages/text/no_reply.hpp"

namespace dkv {

static_assert(std::string_view(OutcomeSpace::kRefusal).contains(compat::kNoSpaceForOutcomes));

namespace {
constexpr Duration kOutcomeUpdateInterval = 100ms;
constexpr Duration kOutcomeCountPause = 5ms;
constexpr int kPeriodsPerRetention = 10;
constexpr std::uint64_t kKeyGroups = 64;  // of each level
constexpr std::size_t kKeyLevels = 3;
// A client that releases its outcomes can have so many in memory.
constexpr std::size_t kMaxReleasedOperations = 256;

/// A node that forwards requests is one sender for all its clients. The prefixes of a key tell them apart.
std::array<SenderId, kKeyLevels> key_groups_of(SenderId sender, std::string_view key) {
  std::array<SenderId, kKeyLevels> groups{};
  std::size_t end = 0;
  for (std::size_t level = 0; level < kKeyLevels; ++level) {
    if (const std::size_t next = key.find_first_of("/:", end); next != std::string_view::npos) end = next + 1;
    const std::uint64_t group = XXH3_64bits_withSeed(key.data(), end, level) % kKeyGroups;
    groups[level] = XXH3_64bits_withSeed(&sender, sizeof sender, level * kKeyGroups + group);
  }
  return groups;
}
}  // namespace

OutcomeSpace::OutcomeSpace(PrimaryState& state, OutcomeBudgets budgets, Duration retention)
    : state_(state), budgets_(std::move(budgets)), retention_(retention) {}

/// It counts once for each copy, since this disk also has the outcomes of other nodes' primaries.
void OutcomeSpace::add(SenderId sender, OnceId id, std::span<const Operation> operations,
                       std::span<const OperationResult> results, TimePoint now) {
  const std::uint64_t reserve = state_.copy.room().disk().reserve();  // 0 without a disk
  if (sender == 0 || reserve == 0 || state_.copy.memtables().held_outcomes().accepts(id)) return;
  std::uint64_t bytes = kStoredOutcomeBytes;
  for (const OperationResult& result : results) bytes += kStoredResultBytes + result.value.size();
  bytes *= state_.shard->replicas.size() + 1;
  if (periods_.empty() || now >= periods_.back().ends_at)
    periods_.push_back({now + retention_ / kPeriodsPerRetention});
  Period& period = periods_.back();
  period.senders.try_emplace(sender, budgets_.senders, sender).first->second.add(bytes);
  if (budgets_.senders->held_by(sender) + budgets_.inherited->used() < reserve / 2) return;
  for (const SenderId group : key_groups_of(sender, operations.front().key))
    period.groups.try_emplace(group, budgets_.groups, group).first->second.add(bytes);
}

/// There may be millions of inherited outcomes, so they are counted only when they could soon stop a sender.
void OutcomeSpace::update(TimePoint now) {
  while (!periods_.empty() && now >= periods_.front().ends_at + retention_) periods_.pop_front();
  if (inherited_until_ == kNever) {
    inherited_until_ = now + retention_;
    const bool is_new_shard = state_.epoch_start <= Seq{1};
    if (!is_new_shard) inherited_.emplace(state_, budgets_.inherited);
  }
  if (now >= inherited_until_) inherited_.reset();
  is_counting_ = false;
  if (inherited_ && state_.copy.room().disk().reserve() != 0) {
    inherited_->expire(now);
    is_counting_ = !inherited_->is_counted() && budgets_.senders->used() > sender_limit() / kKeyGroups / 2;
    if (is_counting_) inherited_->count_next(now);
  }
  updates_at_ = now + (is_counting_ ? kOutcomeCountPause : kOutcomeUpdateInterval);
}

/// A sender may hold as much as is still free.
std::uint64_t OutcomeSpace::sender_limit() const {
  const CopyRoom& room = state_.copy.room();
  return std::max(room.least_free_space(), room.disk().reserve());
}

/// A full disk refuses by itself, and must accept deletes.
bool OutcomeSpace::lacks_space(SenderId sender, const rpc::Request& request, TimePoint now) const {
  const CopyRoom& room = state_.copy.room();
  if (room.disk().reserve() == 0 || room.is_full() || !rpc::has_writes(request)) return false;
  const std::uint64_t limit = sender_limit();
  const std::uint64_t inherited = budgets_.inherited->used();
  if (budgets_.senders->used() + inherited < limit) return false;
  const std::uint64_t held = budgets_.senders->held_by(sender);
  if (held + inherited < limit) return false;
  const auto is_in_large_group = [&](const Operation& operation) {
    return std::ranges::all_of(key_groups_of(sender, operation.key), [&](SenderId group) {
      return budgets_.groups->held_by(group) >= limit / kKeyGroups;
    });
  };
  if (std::ranges::none_of(request.operations, is_in_large_group) || is_exempt(request, now)) return false;
  if (held < limit && budgets_.senders->largest_holder().sender != sender) return false;
  budgets_.senders->note_refusal();
  return true;
}

/// Unlocks and renewals, writes that leave nothing on the disk, and retries.
bool OutcomeSpace::is_exempt(const rpc::Request& request, TimePoint now) const {
  const std::span<const Operation> all = request.operations;
  if (all.size() == 1 && !adds_data(all.front())) return true;
  const OnceId last{request.client_id,
                    request.atomic ? request.number : std::ranges::max(all, {}, &Operation::number).number};
  if (!last) return true;
  if (all.size() <= kMaxReleasedOperations && state_.copy.memtables().held_outcomes().accepts(last))
    return true;
  if (request.atomic) return IdempotentWrite(state_, last, all, now).has_outcome();
  return std::ranges::any_of(all, [&](const Operation& operation) {
    const OnceId id{request.client_id, operation.number};
    return id && IdempotentWrite(state_, id, {&operation, 1}, now).has_outcome();
  });
}

}  // namespace dkv
