#include "actors/quota/victim_queue.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace dkv {

namespace {
// Every queue may hold so many keys, whatever its share of the memory is.
constexpr std::size_t kLeastVictims = 16;
// The memory of an entry, apart from its key.
constexpr std::size_t kVictimBytes = 128;
// Each key from the index costs a lookup, which may need the disk.
constexpr std::size_t kVictimLookupsPerStep = 256;
}  // namespace

VictimQueue::VictimQueue(const PrimaryState& state, const QuotaOptions& options, BudgetPtr in_use)
    : state_(state), options_(options), memory_(options.memory), in_use_(std::move(in_use)) {}

void VictimQueue::add(std::uint64_t expires_ms, std::string_view key, const Victim& victim) {
  ++all_keys_;
  offer(expires_ms, key, victim);
}

void VictimQueue::remove(std::uint64_t expires_ms, std::string_view key) {
  --all_keys_;
  if (!is_beyond_bound(expires_ms, key)) drop({expires_ms, std::string(key)});
}

void VictimQueue::drop(const Expiry& expiry) {
  if (keys_.erase(expiry) != 0) memory_.remove(kVictimBytes + expiry.key.size());
}

void VictimQueue::set_in_use(bool is_in_use) {
  in_use_.set(is_in_use ? 1 : 0);
  trim();
}

std::uint64_t VictimQueue::first_ms() const {
  if (all_keys_ == 0) return UINT64_MAX;
  return keys_.empty() ? horizon_.at_ms : std::min(keys_.begin()->first.at_ms, horizon_.at_ms);
}

bool VictimQueue::is_beyond_bound(std::uint64_t expires_ms, std::string_view key) const {
  return std::pair(expires_ms, key) > std::pair(bound_.at_ms, std::string_view(bound_.key));
}

/// The queues in use share the memory equally.
bool VictimQueue::exceeds_capacity(std::size_t keys, std::uint64_t bytes) const {
  if (keys > options_.max_victims) return true;
  return keys > kLeastVictims && (!in_use_ || bytes > options_.memory->limit() / in_use_.budget()->used());
}

void VictimQueue::offer(std::uint64_t expires_ms, std::string_view key, const Victim& victim) {
  if (is_beyond_bound(expires_ms, key)) return leave_out(expires_ms, victim.written);
  if (!keys_.try_emplace({expires_ms, std::string(key)}, victim).second) return;
  memory_.add(kVictimBytes + key.size());
  trim();
}

void VictimQueue::trim() {
  while (exceeds_capacity(keys_.size(), memory_.amount())) {
    const auto last = keys_.extract(std::prev(keys_.end()));
    memory_.remove(kVictimBytes + last.key().key.size());
    leave_out(last.key().at_ms, last.mapped().written);
    bound_ = std::max(keys_.rbegin()->first, Expiry{last.key().at_ms, {}});
    if (bound_ < horizon_) horizon_ = bound_;
  }
}

void VictimQueue::leave_out(std::uint64_t expires_ms, Seq written) {
  if (written <= state_.copy.checkpoints().applied().seq) return;
  forget_stored();
  newer_ = {std::min(newer_.first_ms, expires_ms), std::max(newer_.written, written)};
}

void VictimQueue::forget_stored() {
  const Seq stored = state_.copy.checkpoints().applied().seq;
  if (stored >= newer_.written) newer_ = {};
  if (stored >= older_.written) older_ = std::exchange(newer_, {});
}

// ---- search

bool VictimQueue::needs_search() const {
  if (memtable_key_ || horizon_ != bound_) return true;
  return in_use_ && horizon_.at_ms != UINT64_MAX && !exceeds_capacity(2 * keys_.size(), 2 * memory_.amount());
}

/// The memtables come first, so that a key which a checkpoint moves meanwhile is found in the index.
Result<void> VictimQueue::search(const std::string& prefix, const CopyRecords::Passer& wanted,
                                 DiskWait& wait) {
  if (keys_.size() == all_keys_) {  // the rest of the index belongs to other prefixes
    horizon_ = bound_ = {UINT64_MAX, {}};
    memtable_key_.reset();
    return {};
  }
  if (!memtable_key_ && horizon_ == bound_) begin_search(prefix);
  if (!memtable_key_) return search_index(wanted, wait);
  search_memtables(prefix, wanted);
  return {};
}

/// Q5: the index alone is enough up to the first key that it may lack.
void VictimQueue::begin_search(const std::string& prefix) {
  forget_stored();
  bound_ = {options_.rules.nearest_first ? std::min(older_.first_ms, newer_.first_ms) : UINT64_MAX, {}};
  if (horizon_ < bound_) return;
  bound_ = {UINT64_MAX, {}};
  older_ = newer_ = {};
  memtable_key_ = prefix;
}

void VictimQueue::search_memtables(const std::string& prefix, const CopyRecords::Passer& wanted) {
  const Memtables& tables = state_.copy.memtables();
  const std::string from = std::exchange(memtable_key_, std::nullopt).value_or(prefix);
  Memtable::Cursor active = tables.active().seek(from);
  Memtable::Cursor frozen = tables.frozen() ? std::as_const(*tables.frozen()).seek(from) : Memtable::Cursor();
  for (std::size_t passed = 0; !active.at_end() || !frozen.at_end(); ++passed) {
    const bool is_active = frozen.at_end() || (!active.at_end() && active.key() <= frozen.key());
    Memtable::Cursor& next = is_active ? active : frozen;
    const std::string_view key = next.key();
    if (!key.starts_with(prefix)) return;
    if (passed == options_.keys_per_step) {
      memtable_key_ = key;
      return;
    }
    if (const Record& record = next.record(); !record.removed && record.expires_ms != 0 && wanted(key))
      offer(record.expires_ms, key, {key.size() + record.value.size(), state_.head.seq});
    next.next();
    if (!frozen.at_end() && frozen.key() == key) frozen.next();
  }
}

Result<void> VictimQueue::search_index(const CopyRecords::Passer& wanted, DiskWait& wait) {
  std::vector<Expiry> found;
  Expiry reached = bound_;
  std::size_t passed = 0;
  const std::size_t most = std::clamp(keys_.size(), kLeastVictims, kVictimLookupsPerStep);
  const auto visit = [&](std::uint64_t at_ms, std::string_view key) {
    if (is_beyond_bound(at_ms, key)) return false;
    if (wanted(key) && state_.copy.memtables().find_unwritten(HashedKey(key)) == nullptr)
      found.push_back({at_ms, std::string(key)});
    if (++passed < options_.keys_per_step && found.size() < most) return true;
    reached = {at_ms, std::string(key)};
    return false;
  };
  Result<void> done = state_.copy.records().scan_expiries(horizon_, visit, wait);
  if (done && !wait.is_pending()) done = offer_stored(found, wait);
  if (done && !wait.is_pending()) horizon_ = std::min(reached, bound_);
  return done;
}

/// The index has no sizes. A damaged record is never evicted.
Result<void> VictimQueue::offer_stored(const std::vector<Expiry>& found, DiskWait& wait) {
  std::vector<HashedKey> heads;
  heads.reserve(found.size());
  for (const Expiry& entry : found) heads.emplace_back(entry.key);
  if (!state_.copy.prefetcher().prepare({}, heads, wait)) return {};
  for (const Expiry& entry : found) {
    const auto head = state_.copy.records().look_up(entry.key, Store::Check::header);
    if (!head && head.error().code != Errc::corrupt) return head.error();
    if (head && head->version && head->expires_ms == entry.at_ms)
      offer(entry.at_ms, entry.key, {entry.key.size() + head->size});
  }
  return {};
}

}  // namespace dkv
