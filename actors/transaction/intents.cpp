#include "actors/transaction/intents.hpp"

#include <algorithm>

#include "messages/peer/transaction.hpp"

namespace dkv {

std::vector<IntentVersion> Intents::log(const AttemptId& attempt, SlotId home, LockTicket ticket,
                                        std::vector<PlannedWrite> writes, TimePoint now, Effects& out) {
  std::map<SlotId, Intent> intents;
  for (PlannedWrite& write : writes)
    intents.try_emplace(slot_of(write.key), Intent{home, ticket})
        .first->second.writes.push_back(std::move(write));
  std::vector<IntentVersion> versions;
  WorkingSet& records = context_.executor.begin(now);
  for (const auto& [slot, intent] : intents) {
    versions.push_back({slot, records.put_reserved(records.copy(intent_key(slot, attempt)),
                                                   records.keep(encode(intent)), 0)});
    adopt(attempt, versions.back(), intent, true, now);
  }
  records.flush_atomically(out);
  return versions;
}

void Intents::adopt(const AttemptId& attempt, IntentVersion at, const Intent& intent, bool locks,
                    TimePoint now) {
  Prepared& prepared =
      attempts_.try_emplace(attempt, Prepared{intent.home, now, now + kStepRepeat}).first->second;
  if (prepared.slots.contains(at.slot)) return;
  Record record{
      .version = at.version,
      .charge = context_.charge(TransactionContext::Side::participant, bytes_of_writes(intent.writes)),
      .is_receipt = intent.is_receipt()};
  if (locks && !intent.is_receipt()) {
    Footprint keys;
    for (const PlannedWrite& write : intent.writes) keys.exclusive.push_back(write.key);
    record.lock = std::make_unique<KeyLock>(context_.locks, LockOwner{LockOwner::Role::intent, attempt},
                                            intent.ticket, std::move(keys), KeyLock::State::intent);
  }
  context_.observe_clock(intent.ticket.counter);
  prepared.slots.emplace(at.slot, std::move(record));
}

void Intents::forget_lost_slots() {
  for (auto& [attempt, prepared] : attempts_)
    std::erase_if(prepared.slots, [&](const auto& one) { return !context_.owns(one.first); });
  std::erase_if(attempts_, [](const auto& one) { return one.second.slots.empty(); });
}

Intents::Record* Intents::find(const AttemptId& attempt, SlotId slot) {
  const auto prepared = attempts_.find(attempt);
  if (prepared == attempts_.end()) return nullptr;
  const auto record = prepared->second.slots.find(slot);
  return record == prepared->second.slots.end() ? nullptr : &record->second;
}

// ---- committing

/// Without a matching record the slot is done too, or has lost its data.
void Intents::on_commit(const Address& from, const TransactionStep& message, TimePoint now, Effects& out) {
  if (!context_.serves(message.slot)) return;
  const TransactionRules& rules = context_.rules;
  Record* record = find(message.attempt, message.slot);
  Intent intent;
  if (record != nullptr &&
      (record->is_receipt || record->version == message.version || !rules.exact_intent)) {
    // It was decoded or encoded when it was adopted.
    intent = *decode_intent(
        context_.state.copy.reserved().transactions()->at(intent_key(message.slot, message.attempt)).value);
  }
  if (!intent.is_receipt()) {
    if (context_.executor.begin(now).backpressure() || (record->cold && record->cold->disk.is_pending()))
      return;
    DiskWait disk = record->cold ? record->cold->disk : DiskWait{};
    if (!load_pages(intent, *record, disk)) {
      record->cold = std::make_unique<ColdCommit>(ColdCommit{from, message, disk});
      return context_.await_pages({LockOwner::Role::intent, message.attempt});
    }
    apply(message, intent, *record, now, out);
  }
  TransactionStep applied = context_.step(TransactionStep::Kind::applied, message.attempt, message.home);
  applied.slot = message.slot;
  applied.topology_version = context_.state.topology->version;
  applied.seen = context_.state.head;
  applied.payload = peer::encode_versions(intent.versions);
  context_.post(from, std::move(applied), context_.head_if(rules.applied_waits), true);
}

/// M15: a migration has shifted the expiry times of the records, but not those that the intent keeps.
bool Intents::load_pages(Intent& intent, const Record& record, DiskWait& disk) {
  if (!context_.executor.prepare(intent.writes, disk)) return false;
  if (record.version.epoch >= context_.state.shard->gained) return true;
  ShardCopy& copy = context_.state.copy;
  std::vector<HashedKey> keys;
  for (const PlannedWrite& write : intent.writes) {
    if (write.expires_ms != 0) keys.emplace_back(write.key);
  }
  if (!copy.prefetcher().prepare(keys, {}, disk)) return false;
  for (PlannedWrite& write : intent.writes) {
    if (write.expires_ms == 0) continue;
    const auto old = copy.records().look_up(write.key, Store::Check::record);
    if (old && old->expires_ms != 0) write.expires_ms = old->expires_ms;
  }
  return true;
}

/// Turns `intent` into its receipt.
void Intents::apply(const TransactionStep& commit, Intent& intent, Record& record, TimePoint now,
                    Effects& out) {
  const std::vector<PlannedWrite> writes = std::exchange(intent.writes, {});
  const std::string key = intent_key(commit.slot, commit.attempt);
  WorkingSet& records = context_.executor.begin(now);
  context_.executor.stage(writes, intent.versions);
  record.version = records.put_reserved(key, records.keep(encode(intent)), 0);
  records.flush_atomically(out);
  unlock(record);
  record.is_receipt = true;
  record.cold.reset();
  record.charge.remove(bytes_of_writes(writes));
  Prepared& prepared = attempts_.at(commit.attempt);
  prepared.ask_at = now + kStepRepeat;
  if (context_.rules.leaves_receipts) return;
  records.remove_reserved(key);
  records.flush(out);
  prepared.slots.erase(commit.slot);
  if (prepared.slots.empty()) attempts_.erase(commit.attempt);
}

void Intents::unlock(Record& record) {
  if (record.lock && record.lock->defers_expiry()) context_.state.copy.memtables().expiries().rewind();
  record.lock.reset();
}

void Intents::on_notice(const AttemptId& attempt, TimePoint now, Effects& out) {
  const auto prepared = attempts_.find(attempt);
  if (prepared == attempts_.end()) return;
  std::vector<ColdCommit> loaded;
  bool is_cold = false;
  for (const auto& [slot, record] : prepared->second.slots) {
    if (!record.cold) continue;
    is_cold = true;
    if (!record.cold->disk.is_pending()) loaded.push_back(*record.cold);
  }
  if (!is_cold) return ask(attempt, prepared->second, out);
  if (loaded.empty()) context_.await_pages({LockOwner::Role::intent, attempt});
  for (const ColdCommit& commit : loaded) on_commit(commit.from, commit.message, now, out);
}

// ---- removing

void Intents::on_abort(const AttemptId& attempt, TimePoint now, Effects& out) {
  const auto prepared = attempts_.find(attempt);
  if (prepared == attempts_.end()) return;
  if (std::ranges::all_of(prepared->second.slots, [](const auto& one) { return one.second.is_receipt; })) {
    obsolete_.push_back(attempt);
  } else {
    remove(attempt, now, out);
  }
}

void Intents::clean_up(TimePoint now, Effects& out) {
  for (const AttemptId& attempt : std::exchange(obsolete_, {})) remove(attempt, now, out);
}

/// What cannot be removed now asks again.
void Intents::remove(const AttemptId& attempt, TimePoint now, Effects& out) {
  const auto prepared = attempts_.find(attempt);
  WorkingSet& records = context_.executor.begin(now);
  if (prepared == attempts_.end() || records.backpressure()) return;
  auto& slots = prepared->second.slots;
  for (auto at = slots.begin(); at != slots.end();) {
    const bool is_served = context_.serves(at->first);
    if (is_served) {
      records.remove_reserved(records.copy(intent_key(at->first, attempt)));
      unlock(at->second);
    }
    at = is_served ? slots.erase(at) : std::next(at);
  }
  records.flush(out);
  if (slots.empty()) attempts_.erase(prepared);
}

// ---- old records

void Intents::sweep(TimePoint now, Effects& out) {
  std::vector<AttemptId> timed_out;
  for (auto& [attempt, prepared] : attempts_) {
    for (const auto& [slot, record] : prepared.slots) {
      if (record.lock && now >= prepared.since + kStuckAge) record.lock->mark_stuck();
    }
    if (now < prepared.ask_at) continue;
    prepared.ask_at = now + kStepRepeat;
    if (context_.rules.asks) ask(attempt, prepared, out);
    if (!context_.rules.intents_stay) timed_out.push_back(attempt);
  }
  for (const AttemptId& attempt : timed_out) remove(attempt, now, out);
}

void Intents::ask(const AttemptId& attempt, const Prepared& prepared, Effects& out) {
  const bool is_wounded = std::ranges::any_of(
      prepared.slots, [](const auto& one) { return one.second.lock && one.second.lock->is_wounded(); });
  const auto kind = is_wounded ? TransactionStep::Kind::wound : TransactionStep::Kind::ask;
  context_.send(context_.primary_of(prepared.home), context_.step(kind, attempt, prepared.home), out);
}

std::vector<LockedKeys> Intents::locked_keys(TimePoint now) const {
  std::vector<LockedKeys> all;
  for (const auto& [attempt, prepared] : attempts_) {
    if (now < prepared.since + kAttemptLifetime) continue;
    const Topology& topology = *context_.state.topology;
    const std::string& home = topology.find_shard(topology.slots[prepared.home.value])->name;
    for (const auto& [slot, record] : prepared.slots) {
      if (!record.lock) continue;
      const auto known = std::ranges::find(all, home, &LockedKeys::home);
      LockedKeys& sum = known != all.end() ? *known : all.emplace_back(LockedKeys{home});
      sum.keys += record.lock->keys().exclusive.size();
      sum.oldest_ms = std::max(sum.oldest_ms, in_ms(now - prepared.since));
    }
  }
  return all;
}

}  // namespace dkv
