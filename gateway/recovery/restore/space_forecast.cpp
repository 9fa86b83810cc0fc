#include "gateway/recovery/restore/space_forecast.hpp"

#include <algorithm>
#include <iterator>

#include "actors/store/lmdb/compression/record_encoder.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {

/// The most common size. Nodes do not report theirs.
constexpr std::size_t kForecastPageBytes = 4096;
constexpr std::size_t kSpaceSampleBytes = std::size_t{4} << 20;
/// Pieces of some sampled values serve as the dictionary for the others. A store's trained one is a little
/// better, so the estimate errs towards a warning.
constexpr std::size_t kSpaceDictionaryBytes = std::size_t{32} << 10;
constexpr std::size_t kSpacePieceBytes = 1024;
/// What an entry of the expiry index takes beside its key.
constexpr std::size_t kExpiryEntryBytes = 18;

double plain_space(std::string_view key, std::size_t value_bytes) {
  return static_cast<double>(plain_footprint(key.size(), value_bytes, kForecastPageBytes));
}

}  // namespace

void SpaceForecast::add(const Operation& put) {
  count(put.key, put.value.size(), put.content_type.size(), put.ttl.ms != 0, 1);
  if (lmdb::RecordEncoder::may_compress(put.key, put.value.size())) sample(put);
}

void SpaceForecast::remove(std::string_view key, const OperationResult& found) {
  count(key, found.value.size() + found.omitted_bytes, found.content_type ? found.content_type->size() : 0,
        found.ttl_ms != 0, -1);
}

void SpaceForecast::count(std::string_view key, std::size_t value_bytes, std::size_t type_bytes, bool expires,
                          int sign) {
  Growth& slot = slots_[slot_of(key).value];
  (lmdb::RecordEncoder::may_compress(key, value_bytes) ? slot.compressible_bytes : slot.other_bytes) +=
      sign * plain_space(key, value_bytes);
  if (type_bytes != 0) slot.other_bytes += sign * plain_space(key, type_bytes);  // a record of its own
  if (expires) slot.other_bytes += sign * static_cast<double>(key.size() + kExpiryEntryBytes);
}

void SpaceForecast::sample(const Operation& put) {
  const double rank = std::exponential_distribution(plain_space(put.key, put.value.size()))(random_);
  if (rank >= rank_limit_) return;
  sample_.emplace(rank, Sampled{std::string(put.key), std::string(put.value)});
  sample_bytes_ += put.value.size();
  while (sample_bytes_ > kSpaceSampleBytes) {
    const auto last = sample_.extract(std::prev(sample_.end()));
    rank_limit_ = last.key();
    sample_bytes_ -= last.mapped().value.size();
  }
}

double SpaceForecast::compressed_share() const {
  std::string pieces;
  auto next = sample_.begin();
  for (; next != sample_.end() && pieces.size() < kSpaceDictionaryBytes; ++next)
    pieces += next->second.value.substr(0, kSpacePieceBytes);
  if (next == sample_.end()) return 1;  // a store does not compress so few values
  const lmdb::DictionaryPtr dictionary = lmdb::Dictionary::load(pieces);
  lmdb::RecordEncoder encoder(/*with_head_checksums=*/true, dictionary.get());
  const auto measured = static_cast<double>(std::distance(next, sample_.end()));
  double share = 1;
  for (; next != sample_.end(); ++next) {
    const auto& [key, value] = next->second;
    const std::size_t saved = encoder.encode({key, {}, value}).saved_bytes(kForecastPageBytes);
    share -= static_cast<double>(saved) / plain_space(key, value.size()) / measured;
  }
  return share;
}

std::uint64_t SpaceForecast::growth_of(const Topology& topology, NodeId node, double compressed_share) const {
  double bytes = 0;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    const ShardInfo& shard = *topology.find_shard(topology.slots[slot]);
    if (shard.store == StoreKind::lmdb && is_member(shard, node))
      bytes += slots_[slot].compressible_bytes * compressed_share + slots_[slot].other_bytes;
  }
  return static_cast<std::uint64_t>(std::max(bytes, 0.0));
}

}  // namespace dkv
