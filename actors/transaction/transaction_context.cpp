#include "actors/transaction/transaction_context.hpp"

#include <algorithm>

namespace dkv {

namespace {
// The approximate memory of a transaction, part, intent or step, and of each operation, apart from keys and
// values.
constexpr std::size_t kTransactionEntryBytes = 512;

bool spans_all_slots(const Operation& operation) {
  return operation.is_prefix && !slot_of_prefix(operation.key);
}
}  // namespace

std::size_t bytes_of_writes(std::span<const PlannedWrite> writes) {
  std::size_t bytes = 0;
  for (const PlannedWrite& write : writes) bytes += write.key.size() + write.value.size();
  return bytes;
}

// ---- slots

bool TransactionContext::serves(std::span<const Operation> operations, std::uint64_t ownership) const {
  return std::ranges::all_of(operations, [&](const Operation& operation) {
    if (!spans_all_slots(operation)) return serves(slot_of(operation.key));
    return !rules.same_slots || (ownership == ownership_for({&operation, 1}) && !host.is_held(std::nullopt));
  });
}

/// Slots change their owner only when a shard gains them, in an epoch that is later than all before it.
std::uint64_t TransactionContext::ownership_for(std::span<const Operation> operations) const {
  if (std::ranges::none_of(operations, spans_all_slots)) return 0;
  return 1 + std::ranges::max_element(state.topology->shards, {}, &ShardInfo::gained)->gained.value;
}

// ---- locks

Footprint TransactionContext::keys_to_hold(Footprint keys, std::span<const PlannedWrite> in_intents) {
  if (!in_intents.empty()) {
    std::set<std::string_view> written;
    for (const PlannedWrite& write : in_intents) written.insert(write.key);
    std::erase_if(keys.exclusive, [&](const std::string& key) { return written.contains(key); });
  }
  if (!rules.locks_reads) keys.shared.clear();
  if (!rules.locks_own_writes) {
    for (std::string& key : std::exchange(keys.exclusive, {})) keys.shared.push_back(std::move(key));
  }
  if (rules.locks_prefixes) return keys;
  for (const std::string& prefix : std::exchange(keys.prefixes, {})) {
    static_cast<void>(state.copy.records().scan(prefix, [&](const RecordView& record) {
      if (record.key.starts_with(prefix)) keys.shared.emplace_back(record.key);
      return record.key.starts_with(prefix);
    }));
  }
  return keys;
}

void TransactionContext::on_pages_loaded() {
  for (const LockOwner& owner : std::exchange(cold_, {})) locks.notify(owner);
}

void TransactionContext::claim(OnceId id) {
  if (id && rules.retry_waits) claimed_.emplace(id.client_id, id.number);
}

void TransactionContext::release(OnceId id) {
  const auto found = claimed_.find({id.client_id, id.number});
  if (found == claimed_.end()) return;
  claimed_.erase(found);
  locks.notify({LockOwner::Role::retry, {.number = id.number}});
}

// ---- memory

Reservation TransactionContext::charge(Side side, std::size_t bytes) const {
  return Reservation(used_by(side), 0, kTransactionEntryBytes + bytes);
}

// ---- steps

TransactionStep TransactionContext::step(TransactionStep::Kind kind, const AttemptId& attempt,
                                         SlotId home) const {
  return {.from = state.self.shard, .kind = kind, .attempt = attempt, .home = home, .clock = clock_};
}

Address TransactionContext::primary_of(ShardId shard) const {
  const ShardInfo* info = state.topology->find_shard(shard);
  return {info != nullptr ? info->primary : NodeId{}, Role::member, shard};
}

void TransactionContext::send(const Address& to, TransactionStep&& message, Effects& out) const {
  message.shard = to.shard;
  if (to.node != NodeId{}) out.send(to, std::move(message));
}

void TransactionContext::post(const Address& to, TransactionStep&& message, Seq depends_on,
                              bool vouches_for_writes) {
  if (posted_->used() >= budget() / 2) return;
  const auto posted = std::make_shared<std::pair<TransactionStep, Reservation>>(std::move(message), posted_);
  const std::size_t bytes = kTransactionEntryBytes + posted->first.payload.size();
  posted->second.set(bytes);
  outbox_.post({.topic = Topic::transaction,
                .depends_on = depends_on,
                .needs_lease = rules.needs_lease,
                .bytes = bytes,
                .send = [this, to, posted, vouches_for_writes](TimePoint, Effects& out) {
                  if (!vouches_for_writes || !state.lacks_copies()) send(to, std::move(posted->first), out);
                }});
}

}  // namespace dkv
