#include "gateway/cli/backup/known_keys.hpp"

#include <cstdint>
#include <functional>

#include "gateway/cli/backup/point_reads.hpp"

namespace dkv::cli {

namespace {

constexpr std::size_t kMostKnownKeys = 1'000'000;  // about 40 MiB
// These two keep the reading of the first point to a few seconds.
constexpr std::uint64_t kMostReplayedEvents = 5'000'000;
constexpr std::uint64_t kMostReplayedBytes = std::uint64_t{1} << 30;

std::uint64_t events_since_bases(const backup::RestorePoint& point) {
  std::uint64_t events = 0;
  for (const backup::ShardCut& cut : point.shards) events += cut.mark.seq.value - cut.base_start.seq.value;
  return events;
}

}  // namespace

void KnownKeys::load(const std::string& folder, backup::PointInfo point, backup::KeySelection keys,
                     const std::string& scratch_folder) {
  const auto stored = backup::open_known_point(folder, point);
  if (!stored || events_since_bases((*stored)->point()) > kMostReplayedEvents) return;
  is_complete_ = true;
  std::uint64_t bytes = 0;
  const auto add = [&](std::string& /*out*/, const backup::RestoredRecord& record) -> Result<void> {
    apply({backup::LoggedChange::Kind::put, record});
    bytes += record.value.size();
    if (is_complete_ && bytes <= kMostReplayedBytes) return {};
    return Error{Errc::aborted, {}};
  };
  if (!sort_point_records(**stored, keys, scratch_folder, add)) give_up();
}

bool KnownKeys::apply(const backup::LoggedChange& change) {
  if (!is_complete_) return false;
  const std::size_t hash = std::hash<std::string_view>{}(change.record.key);
  if (change.kind != backup::LoggedChange::Kind::put) return hashes_.erase(hash) != 0;
  const bool existed = !hashes_.insert(hash).second;
  if (hashes_.size() > kMostKnownKeys) give_up();
  return existed;
}

void KnownKeys::give_up() {
  is_complete_ = false;
  hashes_.clear();
}

}  // namespace dkv::cli
