#include "gateway/recovery/salvage/copy_remains.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "actors/runtime/posix_disk.hpp"
#include "actors/store/lmdb/compression/dictionary_file.hpp"
#include "messages/reserved/keys.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv {

namespace {
Result<StoreRemains> read_store_in(const std::string& folder, Seq log_begin, const SalvageSink& sink) {
  if (std::error_code code; !std::filesystem::exists(folder + "/store/data.mdb", code) && !code)
    return StoreRemains{.applied = std::nullopt, .reached = {}, .lost = {LostRange{}}};
  PosixDisk disk(folder + "/store", PosixDisk::Access::read_only);
  const auto file = disk.open("data.mdb", false);
  if (!file) return file.error();
  const auto take = [&](const RecordView& record) {
    sink(record.key, {record.version, false, record.value, record.expires_ms});
  };
  return read_damaged_store(**file, log_begin, take, lmdb::read_dictionary_file(disk));
}
}  // namespace

void apply_frame(const FrameView& frame, const SalvageSink& sink) {
  Position at{frame.epoch, frame.prev.seq};
  for (const Event& event : frame.events) {
    ++at.seq.value;
    if (event.type == EventType::put)
      sink(event.key, {event.is_of_move() ? event.version : at, false, event.value, event.expires_ms});
    if (event.type != EventType::remove) continue;
    if (!is_reserved(event.key) || (!horizon_in(event) && !release_in(event)))
      sink(event.key, {at, true, {}});
  }
}

std::vector<LostRange> intersection(const std::vector<LostRange>& one, const std::vector<LostRange>& other) {
  std::vector<LostRange> common;
  for (auto left = one.begin(), right = other.begin(); left != one.end() && right != other.end();) {
    const bool left_ends_first = left->before && (!right->before || *left->before < *right->before);
    LostRange both{std::max(left->after, right->after), left_ends_first ? left->before : right->before};
    if (!both.after || !both.before || *both.after < *both.before) common.push_back(std::move(both));
    ++(left_ends_first ? left : right);
  }
  return common;
}

bool covers(const std::vector<LostRange>& ranges, std::string_view key) {
  const auto range = std::ranges::partition_point(
      ranges, [&](const LostRange& one) { return one.before && *one.before <= key; });
  return range != ranges.end() && (!range->after || *range->after < key);
}

Result<CopyRemains> CopyRemains::read(const std::string& folder, const SalvageSink& sink) {
  auto log = DamagedLog::read(folder);
  if (!log) return log.error();
  auto store = read_store_in(folder, log->unbroken_after(), sink);
  if (!store) return store.error();
  CopyRemains copy{folder, std::move(*log), std::move(*store)};
  auto lost = copy.log.replay({copy.applied(), copy.reached()},
                              [&](std::string_view, const FrameView& frame) { apply_frame(frame, sink); });
  if (!lost) return lost.error();
  copy.lost_events = std::move(*lost);
  return copy;
}

Result<void> CopyRemains::read_store(const SalvageSink& sink) const {
  const auto again = read_store_in(folder, log.unbroken_after(), sink);
  if (!again) return again.error();
  if (again->lost == store.lost && again->applied == store.applied) return {};
  return Error{Errc::io_error, "two reads of the store in " + folder + " differ; copy it to a sound disk"};
}

std::vector<LostRange> CopyRemains::lost_ranges() const {
  return log.is_complete() && log.end().seq >= reached().seq ? std::vector<LostRange>{} : store.lost;
}

}  // namespace dkv
