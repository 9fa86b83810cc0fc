#include "gateway/server/node/repair/repairs.hpp"

#include <algorithm>
#include <utility>

#include "actors/member/old_files.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "actors/store/disk_level.hpp"
#include "gateway/common/folder/copy_markers.hpp"
#include "gateway/common/folder/delete_copy.hpp"
#include "gateway/common/folder/small_file.hpp"
#include "messages/admin/repair.hpp"

namespace dkv {

namespace {

namespace fs = std::filesystem;

// Beside the new store, for its log and its first checkpoints.
constexpr std::uintmax_t kRebuildReserveBytes = std::uintmax_t{8} << 20;

std::uintmax_t store_bytes_in(const fs::path& folder) {
  std::error_code code;
  const std::uintmax_t bytes = fs::file_size(folder / "store/data.mdb", code);
  return code ? 0 : bytes;
}

}  // namespace

Repairs::Repairs(const DataFolder& data, Actions actions)
    : data_(data), actions_(std::move(actions)), history_(data.path()) {
  history_.refresh(std::chrono::system_clock::now());
  recent_repairs_ = history_.count();
}

std::shared_ptr<CopyHealth> Repairs::track(const ShardInfo& shard) {
  Copy copy{shard.name, shard.store == StoreKind::memory, std::make_shared<CopyHealth>(actions_.wake)};
  if (!copy.is_volatile) {
    copy.old_folders = marked_folders_of(data_.path(), shard.name);
    const std::string marker = data_.shard_paths(shard.name).log + "/" + kDamagedFile;
    std::error_code code;
    copy.has_marker = fs::exists(marker, code);
    copy.is_salvaged = fs::exists(data_.shard_paths(shard.name).log + "/" + kSalvagedFile, code);
    copy.health->set_salvaged(copy.is_salvaged);
    if (copy.has_marker) {
      const auto text = read_small_file(marker);
      copy.health->note_damage(text ? text->value_or("") : text.error().message);
    }
  }
  return copies_.insert_or_assign(shard.id, std::move(copy)).first->second.health;
}

void Repairs::tend(RepairHistory::Time now) {
  history_.refresh(now);
  std::map<ShardId, CopyHealth::State> released;
  for (auto& [id, copy] : copies_) {
    const CopyHealth::State state = copy.health->poll();
    mark(copy, state);
    const OldFiles old = judge_old_files(state);
    if (old == OldFiles::keep) keep_old_folders(copy);
    if (old == OldFiles::replaced) delete_old_folders(copy, "the rebuilt copy is in sync");
    if (old == OldFiles::in_the_way) delete_old_folders(copy, "the new copy needs the space");
    copy.health->set_has_old_files(!copy.old_folders.empty());
    copy.is_approved = copy.is_approved && state.wants_rebuild;
    if (state.is_released) {
      released.emplace(id, state);
    } else if (state.wants_rebuild) {
      assess(copy, state);
    }
  }
  for (const auto& [id, state] : released) rebuild(id, state, now);
  recent_repairs_ = history_.count();
}

void Repairs::write_markers() {
  for (auto& [id, copy] : copies_) mark(copy, copy.health->poll());
}

/// A failure is retried. Until then only a restart would forget the damage.
void Repairs::mark(Copy& copy, const CopyHealth::State& state) const {
  if (copy.is_salvaged && !state.is_salvaged)
    copy.is_salvaged = !PosixDisk(data_.shard_paths(copy.name).log).remove(kSalvagedFile);
  if (!state.needs_marker || copy.has_marker || copy.is_volatile) return;
  const std::string marker = data_.shard_paths(copy.name).log + "/" + kDamagedFile;
  copy.has_marker = write_small_file(marker, state.damage + "\n").has_value();
}

void Repairs::assess(Copy& copy, const CopyHealth::State& state) const {
  CopyHealth::Obstacle obstacle = obstacle_to(copy, !state.damage.empty());
  copy.is_approved = obstacle.text.empty();
  copy.health->set_obstacle(std::move(obstacle));
}

CopyHealth::Obstacle Repairs::obstacle_to(const Copy& copy, bool is_damaged) const {
  if (const std::size_t count = history_.count_of(copy.name);
      is_damaged && count >= RepairHistory::kFailingRepairs) {
    return {.text = "it was rebuilt " + std::to_string(count) +
                    " times in the last week, so the disk is probably failing",
            .advice = "Replace the disk, or delete " + history_.file() + " to try again"};
  }
  std::error_code code;
  const std::uintmax_t stored = store_bytes_in(data_.shard_paths(copy.name).log);
  if (stored == 0) return {};
  const fs::space_info space = fs::space(data_.path(), code);
  const std::uintmax_t needed = stored + actions_.expansion_bytes(copy.name) + bytes_promised_beside(copy) +
                                kRebuildReserveBytes + DiskLevel::of(space.available, space.capacity).reserve;
  // Some file systems do not report their size.
  if (code || space.capacity == 0 || space.available >= needed) return {};
  return {std::string(kNoRoomForBoth) + ", which needs " + std::to_string(needed >> 20) + " MiB", true};
}

/// What the rebuilds of the other copies have yet to write.
std::uintmax_t Repairs::bytes_promised_beside(const Copy& copy) const {
  std::uintmax_t bytes = 0;
  for (const auto& [id, other] : copies_) {
    if (&other == &copy || (!other.is_approved && other.old_folders.empty())) continue;
    const std::uintmax_t stored = store_bytes_in(data_.shard_paths(other.name).log);
    bytes += other.is_approved ? stored + actions_.expansion_bytes(other.name)
                               : std::max(stored, store_bytes_in(other.old_folders.back())) - stored;
  }
  return bytes;
}

void Repairs::rebuild(ShardId id, const CopyHealth::State& state, RepairHistory::Time now) {
  Copy copy = copies_.at(id);
  const std::string& damage = state.damage;
  actions_.suspend(id);
  if (copy.is_volatile) return;
  // First, so that a rebuild that always fails or crashes is not repeated for ever.
  if (!damage.empty()) {
    if (auto counted = history_.add(copy.name, now); !counted)
      log(LogLevel::warning, copy.name, counted.error().message);
  }
  if (state.discards_old_files) {
    const auto removed = delete_copy(data_.shard_paths(copy.name).log);
    return log(LogLevel::warning, copy.name,
               removed ? "deleted this copy, to rebuild it from the primary" : removed.error().message);
  }
  const auto aside = data_.set_aside(copy.name, damage.empty() ? "replaced-" : "damaged-");
  if (!aside) return log(LogLevel::error, copy.name, "cannot rebuild this copy: " + aside.error().message);
  if (!copy.has_marker) {
    const std::string text = damage.empty() ? "this copy was replaced; no damage is known" : damage;
    const char* marker = state.keeps_files ? kKeptMarkerFile : kDamagedFile;
    if (auto marked = write_small_file(*aside + "/" + marker, text + "\n"); !marked)
      log(LogLevel::warning, copy.name, marked.error().message + "; delete that folder after the repair");
  }
  log(damage.empty() ? LogLevel::info : LogLevel::warning, copy.name,
      "rebuilding this copy from the primary; its files stay in " + *aside +
          (state.keeps_files ? "" : " until the new copy is in sync"));
  copy.old_folders = {fs::path(*aside)};
  if (state.keeps_files) keep_old_folders(copy);
}

void Repairs::keep_old_folders(Copy& copy) const {
  for (const fs::path& folder : std::exchange(copy.old_folders, {})) {
    std::error_code code;
    fs::rename(folder / kDamagedFile, folder / kKeptMarkerFile, code);
    (void)sync_folder(folder.string());
  }
}

void Repairs::delete_old_folders(Copy& copy, const std::string& reason) const {
  for (const fs::path& folder : std::exchange(copy.old_folders, {})) {
    if (const auto deleted = delete_copy(folder); !deleted) {
      log(LogLevel::warning, copy.name, deleted.error().message);
    } else {
      log(LogLevel::info, copy.name, reason + "; deleted " + folder.string());
    }
  }
}

DiskHealth Repairs::disk_health() const {
  const std::size_t count = recent_repairs_;
  return {count, count >= RepairHistory::kFailingRepairs};
}

void Repairs::log(LogLevel level, const std::string& shard, const std::string& text) const {
  actions_.log(level, "shard " + shard + ": " + text);
}

}  // namespace dkv
