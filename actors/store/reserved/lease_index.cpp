#include "actors/store/reserved/lease_index.hpp"

#include <cstring>
#include <tuple>

namespace dkv {

namespace {
// The memory of a lease, and of a marker apart from its key.
constexpr std::size_t kIndexedLeaseBytes = 96;
constexpr std::size_t kIndexedMarkerBytes = 256;
}  // namespace

std::size_t LeaseIndex::FirstWord::operator()(const KeyHash& hash) const noexcept {
  std::size_t word = 0;
  std::memcpy(&word, hash.data(), sizeof word);
  return word;
}

bool LeaseIndex::ByLease::operator()(const Attachment* left, const Attachment* right) const {
  return std::tie(left->lease, left->key) < std::tie(right->lease, right->key);
}

void LeaseIndex::apply(const Event& event, Position version) {
  if (error_) return;
  if (is_marker_key(event.key)) return apply_marker(event, version);
  const auto lease = lease_in(event.key);
  if (lease && event.type == EventType::put) {
    leases_[*lease] = {decode_lease_value(event.value), event.expires_ms};
  } else if (lease) {
    leases_.erase(*lease);
  }
}

void LeaseIndex::apply_marker(const Event& event, Position version) {
  KeyHash hash{};
  event.key.copy(hash.data(), hash.size(), event.key.size() - hash.size());
  if (const auto old = markers_.find(hash); old != markers_.end()) {
    key_bytes_ -= old->second.key.size();
    by_lease_.erase(&old->second);
    markers_.erase(old);
  }
  const auto marker = marker_in(event);
  if (!marker) return;
  key_bytes_ += marker->key.size();
  by_lease_.insert(
      &markers_.emplace(hash, Attachment{marker->lease, version, std::string(marker->key)}).first->second);
}

std::size_t LeaseIndex::bytes() const {
  return leases_.size() * kIndexedLeaseBytes + markers_.size() * kIndexedMarkerBytes + key_bytes_;
}

const LeaseIndex::Lease* LeaseIndex::find(const LeaseId& lease) const {
  const auto found = leases_.find(lease);
  return found == leases_.end() ? nullptr : &found->second;
}

const LeaseIndex::Attachment* LeaseIndex::find(std::string_view key) const {
  const auto found = markers_.find(hash_of_key(key));
  return found == markers_.end() ? nullptr : &found->second;
}

void LeaseIndex::visit_leases(const LeaseId& after, const std::function<bool(const LeaseId&)>& visit) const {
  auto at = leases_.upper_bound(after);
  while (at != leases_.end() && visit(at->first)) ++at;
}

std::vector<LeaseId> LeaseIndex::marked_leases() const {
  std::vector<LeaseId> all;
  for (const Attachment* marker : by_lease_) {
    if (all.empty() || all.back() != marker->lease) all.push_back(marker->lease);
  }
  return all;
}

void LeaseIndex::visit_markers(const LeaseId& lease,
                               const std::function<bool(const Attachment&)>& visit) const {
  const Attachment first{lease, {}, {}};
  auto at = by_lease_.lower_bound(&first);
  while (at != by_lease_.end() && (*at)->lease == lease && visit(**at)) ++at;
}

}  // namespace dkv
