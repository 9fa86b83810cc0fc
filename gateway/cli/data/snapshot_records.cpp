//     stored value = state:1 output
#include "gateway/cli/data/snapshot_records.hpp"

#include <filesystem>
#include <fmt/core.h>
#include <utility>

#include "gateway/recovery/restore/lmdb_scratch.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

/// Returns a visitor of stored values. Both arguments must outlive it.
SnapshotRecords::Visitor snapshot_decoder(KeyGroup& leased, const SnapshotRecords::Visitor& visit) {
  return [&leased, &visit](std::string_view key, std::string_view stored) {
    const auto state = static_cast<SnapshotEntry::State>(stored.front());
    if (state == SnapshotEntry::State::leased) leased.add(key);
    return state == SnapshotEntry::State::present ? visit(key, stored.substr(1)) : Result<void>();
  };
}

}  // namespace

SnapshotRecords::SnapshotRecords(QueueRule queues, std::string scratch_folder, Format format)
    : queues_(queues), scratch_folder_(std::move(scratch_folder)), format_(std::move(format)) {}

Result<void> SnapshotRecords::store(std::span<const SnapshotEntry> entries) {
  auto stored = encode(entries, std::bind_front(&SnapshotRecords::put, this));
  if (stored && memory_.bytes() > kMemoryBytes) stored = move_to_disk();
  if (stored) return {};
  return Error{Errc::disk_full, fmt::format("the keys keep changing, and cannot be held in a temporary "
                                            "file: {}. Choose another folder with --scratch",
                                            stored.error().message)};
}

void SnapshotRecords::discard() {
  disk_.reset();
  memory_ = {};
}

Result<void> SnapshotRecords::visit_stored(KeyGroup& leased, const Visitor& visit) {
  return (disk_ ? *disk_ : memory_).for_each(snapshot_decoder(leased, visit));
}

Result<void> SnapshotRecords::visit_directly(std::span<const SnapshotEntry> entries, KeyGroup& leased,
                                             const Visitor& visit) const {
  return encode(entries, snapshot_decoder(leased, visit));
}

Result<void> SnapshotRecords::encode(std::span<const SnapshotEntry> entries, const Visitor& take) const {
  std::string stored;
  for (const SnapshotEntry& entry : entries) {
    stored.assign(1, static_cast<char>(entry.state));
    const bool has_output = entry.state == SnapshotEntry::State::present && !queues_.spares(entry.item.key);
    if (has_output) format_(stored, entry.item, entry.read_ms);
    if (auto taken = take(entry.item.key, stored); !taken) return taken;
  }
  return {};
}

Result<void> SnapshotRecords::put(std::string_view key, std::string_view stored) {
  stored_bytes_ += key.size() + stored.size();
  if (!disk_) return memory_.put(key, stored);
  if (stored_bytes_ <= most_disk_bytes_) return disk_->put(key, stored);
  return Error{Errc::disk_full, "they need over half of the free space in " + scratch_folder_};
}

Result<void> SnapshotRecords::move_to_disk() {
  scratch_folder_ = choose_scratch_folder(scratch_folder_);
  DKV_TRY(disk_, make_lmdb_scratch(scratch_folder_));
  std::error_code ignored;  // an unknown size is the largest number
  most_disk_bytes_ = std::filesystem::space(scratch_folder_, ignored).available / 2;
  return std::exchange(memory_, {}).for_each(std::bind_front(&backup::Scratch::put, disk_.get()));
}

}  // namespace dkv::cli
