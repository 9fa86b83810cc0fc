#include "actors/quota/victim_queue.hpp"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

namespace dkv {

void VictimQueue::add(std::uint64_t expires_ms, std::string_view key) {
  if (horizon_ && std::pair(expires_ms, key) > std::pair(horizon_->at_ms, std::string_view(horizon_->key)))
    return leave_out(expires_ms);
  keys_.insert({expires_ms, std::string(key)});
  if (keys_.size() <= options_.max_victims) return;
  leave_out(keys_.rbegin()->at_ms);
  keys_.erase(std::prev(keys_.end()));
  horizon_ = *keys_.rbegin();
}

void VictimQueue::remove(std::uint64_t expires_ms, std::string_view key) {
  if (!horizon_ || expires_ms <= horizon_->at_ms) keys_.erase({expires_ms, std::string(key)});
}

void VictimQueue::leave_out(std::uint64_t expires_ms) {
  forget_stored();
  newer_ = {std::min(newer_.first_ms, expires_ms), state_.head.seq};
}

void VictimQueue::forget_stored() {
  const Seq stored = state_.copy.checkpoints().applied().seq;
  if (stored >= newer_.written) newer_ = {};
  if (stored >= older_.written) older_ = std::exchange(newer_, {});
}

Result<bool> VictimQueue::refill(const CopyRecords::Passer& wanted, DiskWait& wait) {
  DKV_ASSERT(horizon_.has_value());
  forget_stored();
  const std::uint64_t unstored_ms = std::min(older_.first_ms, newer_.first_ms);
  std::vector<Expiry> found;
  Expiry reached = *horizon_;
  std::size_t passed = 0;
  bool has_more = false;
  const auto visit = [&](std::uint64_t at_ms, std::string_view key) {
    if (at_ms >= unstored_ms && options_.rules.nearest_first) return false;  // Q5
    reached.at_ms = at_ms;
    reached.key = key;
    if (wanted(key)) {
      const Record* newer = state_.copy.memtables().find_unwritten(HashedKey(key));
      if (newer == nullptr || (!newer->removed && newer->expires_ms == at_ms)) found.push_back(reached);
    }
    has_more = ++passed == options_.keys_per_step || keys_.size() + found.size() >= options_.max_victims;
    return !has_more;
  };
  if (auto scanned = state_.copy.records().scan_expiries(*horizon_, visit, wait); !scanned)
    return scanned.error();
  if (wait.is_pending()) return true;
  keys_.insert(std::make_move_iterator(found.begin()), std::make_move_iterator(found.end()));
  horizon_ = std::move(reached);
  if (!has_more && unstored_ms == UINT64_MAX) horizon_.reset();
  if (has_more || !is_low()) return true;
  state_.copy.checkpoints().request(std::max(older_.written, newer_.written));
  return false;
}

}  // namespace dkv
