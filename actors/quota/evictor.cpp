#include "actors/quota/evictor.hpp"

#include <cstddef>
#include <cstdint>
#include <string>

#include "actors/quota/prefix_count.hpp"
#include "actors/quota/quota_ledger.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

namespace {
// Keeps a step short, since clients wait while it runs.
constexpr std::size_t kMaxEvictedPerStep = 128;
}  // namespace

bool Evictor::step(PrefixCount& count, TimePoint now, const CopyRecords::Passer& is_locked, Effects& out) {
  const std::vector<Choice> chosen = choose(count, now, is_locked);
  if (!chosen.empty() && !load(chosen)) return true;
  disk_ = {};
  std::size_t evicted = 0;
  for (const Choice& choice : chosen) {
    const Expiry& expiry = choice.expiry;
    // Q4: the record itself must have this expiry time. An attached key has none.
    const auto head = state_.copy.records().look_up(expiry.key, Store::Check::header);
    if (!head || !head->version || head->expires_ms != expiry.at_ms) {
      count.victims()->drop(expiry);
      break;
    }
    WorkingSet& records = executor_.begin(now);
    records.remove(expiry.key, true);
    records.flush(out);
    ++evicted;
  }
  const auto lock = ledger_.lock();
  for (std::size_t i = 0; i < evicted; ++i) count.account().note_evicted(chosen[i].is_new);
  return evicted < chosen.size() || evicted == kMaxEvictedPerStep;
}

/// Q6: a key goes only if the keys that expire before it, on all shards, do not cover the excess.
std::vector<Evictor::Choice> Evictor::choose(PrefixCount& count, TimePoint now,
                                             const CopyRecords::Passer& is_locked) {
  const auto lock = ledger_.lock(now);
  const QuotaAccount& account = count.account();
  std::vector<Choice> chosen;
  if (!account.is_local(state_.self.shard)) return chosen;
  const std::uint64_t excess = account.excess();
  std::uint64_t own_bytes = 0;
  count.victims()->for_each([&](const Expiry& expiry, const VictimQueue::Victim& victim) {
    if (is_locked(expiry.key)) return true;
    if (own_bytes + account.bytes_ahead(state_.self.shard, expiry.at_ms) >= excess) return false;
    own_bytes += victim.bytes;
    chosen.push_back({expiry, count.is_new(victim)});
    return chosen.size() < kMaxEvictedPerStep;
  });
  return chosen;
}

/// False while the pages that the deletes need are being loaded.
bool Evictor::load(const std::vector<Choice>& chosen) {
  std::vector<std::string> type_keys;
  for (const Choice& choice : chosen) {
    const std::string& key = choice.expiry.key;
    if (state_.copy.reserved().typed_slots().covers(key))
      type_keys.push_back(type_key(slot_of(key).value, key));
  }
  std::vector<HashedKey> heads(type_keys.begin(), type_keys.end());
  for (const Choice& choice : chosen) heads.emplace_back(choice.expiry.key);
  return state_.copy.prefetcher().prepare({}, heads, disk_);
}

}  // namespace dkv
