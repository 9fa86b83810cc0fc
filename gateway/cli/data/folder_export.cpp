#include "gateway/cli/data/folder_export.hpp"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <optional>
#include <set>
#include <utility>

#include "actors/log/log_segment.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "actors/runtime/time.hpp"
#include "gateway/cli/data/key_range.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/common/folder/data_folder.hpp"
#include "gateway/common/folder/saved_state.hpp"
#include "gateway/recovery/restore/lmdb_scratch.hpp"
#include "gateway/recovery/salvage/copy_remains.hpp"
#include "gateway/text/escaping.hpp"
#include "messages/admin/restore_marker_key.hpp"
#include "messages/reserved/transactions.hpp"

namespace dkv::cli {

namespace {

bool holds_copy(const std::filesystem::path& folder) {
  std::error_code code;
  if (std::filesystem::exists(folder / "store/data.mdb", code)) return true;
  const auto files = PosixDisk(folder, PosixDisk::Access::read_only).list();
  return files &&
         std::ranges::any_of(*files, [](const std::string& name) { return segment_number(name) != 0; });
}

class FolderExporter {
 public:
  FolderExporter(const ScanOptions& range, std::filesystem::path scratch_folder,
                 const backup::VisitRecord& take)
      : range_(range), scratch_folder_(std::move(scratch_folder)), take_(take) {}

  /// `topology`, which may be null, is the last one that the copy's node has saved.
  Result<void> export_copy(const std::filesystem::path& folder, const Topology* topology) {
    const auto scratch = make_lmdb_scratch(scratch_folder_);
    if (!scratch) return scratch.error();
    backup::RecordMap records(**scratch);
    Result<void> stored;
    const auto copy = CopyRemains::read(folder, [&](std::string_view key, const dkv::Record& record) {
      if (!stored || !is_needed(key)) return;
      stored = record.removed ? records.remove(key)
                              : records.put({key, record.version, record.value, record.expires_ms});
    });
    if (!copy || !stored) return copy ? stored.error() : copy.error();
    note_damage(*copy);
    // A migration leaves records of other shards for a while. The slots change only with the epoch.
    const ShardInfo* shard =
        topology != nullptr && copy->log.shard() ? topology->find_shard(*copy->log.shard()) : nullptr;
    const bool knows_slots = shard != nullptr && shard->epoch == copy->end().epoch;
    std::uint64_t undecided = 0;
    auto done = records.for_each([&](const RecordView& record) -> Result<void> {
      const std::string_view key = record.key;
      if (record_kind(key) == RecordKind::intent) {
        const auto intent = decode_intent(record.value);
        if (!intent || !intent->is_receipt()) ++undecided;
      }
      if (is_reserved(key) || (knows_slots && !topology->owns(shard->id, key))) return {};
      if (key == kRestoreMarkerKey) result.has_restore_marker = true;
      return is_in_range(range_, key) ? records.present(record, now_ms_, take_) : Result<void>();
    });
    if (undecided > 0)
      result.warnings.push_back(
          folder.string() + ": left out the writes of unfinished transactions: " + std::to_string(undecided));
    return done;
  }

  FolderExport result;

 private:
  bool is_needed(std::string_view key) const {
    if (!is_reserved(key)) return is_in_range(range_, key) || key == kRestoreMarkerKey;
    return backup::RecordMap::is_attribute(key) || record_kind(key) == RecordKind::intent;
  }

  void note_damage(const CopyRemains& copy) {
    const auto lacks = [&](const char* what) {
      result.is_complete = false;
      result.warnings.push_back(copy.folder + ": " + what);
    };
    if (copy.store.is_partial) lacks("records are missing, because this copy was still being filled");
    if (!copy.lost_ranges().empty()) lacks("records are missing, because the store is damaged");
    if (!copy.lost_events.empty())
      lacks("some records may be missing or out of date, because the log is damaged");
  }

  const ScanOptions& range_;
  std::filesystem::path scratch_folder_;
  const backup::VisitRecord& take_;
  std::uint64_t now_ms_ = unix_time_ms();
};

/// False for a copy that was set aside.
bool is_current_copy(const std::filesystem::path& folder) {
  return folder.filename().string().starts_with("shard-");
}

/// `folder` itself if it is a copy, or else its current copies. The warnings name the others.
Result<std::set<std::filesystem::path>> find_copies(const std::filesystem::path& folder,
                                                    std::vector<std::string>& warnings) {
  if (holds_copy(folder)) return std::set{folder};
  std::set<std::filesystem::path> copies;
  std::error_code code;
  for (std::filesystem::directory_iterator entry(folder, code), end; !code && entry != end;
       entry.increment(code)) {
    if (!holds_copy(entry->path())) continue;
    if (is_current_copy(entry->path())) {
      copies.insert(entry->path());
    } else {
      warnings.push_back("left out an old copy. To read it, run: distrikv export --data " +
                         quoted_for_shell(entry->path().string()));
    }
  }
  if (code) return Error{Errc::bad_request, system_error(code.value(), "cannot list folder", folder).message};
  if (copies.empty() && !DataFolder::is_taken(folder))
    return Error{Errc::bad_request, folder.string() + " is neither a data folder nor the folder of a copy"};
  if (copies.empty()) warnings.push_back(folder.string() + " holds no current copy of a shard");
  return copies;
}

}  // namespace

Result<FolderExport> export_folder(const std::string& path, const ScanOptions& range,
                                   const std::string& scratch_folder, const backup::VisitRecord& take) {
  FolderExporter exporter(range, scratch_folder, take);
  std::error_code code;
  std::filesystem::path folder = std::filesystem::absolute(path, code).lexically_normal();
  if (!folder.has_filename()) folder = folder.parent_path();
  // A running node changes its current copies, but not the old ones.
  const std::filesystem::path data =
      is_current_copy(folder) && holds_copy(folder) ? folder.parent_path() : folder;
  std::optional<DataFolder> lock;
  if (DataFolder::is_taken(data)) {
    auto locked = DataFolder::inspect(data);
    if (!locked) return locked.error();
    lock.emplace(std::move(*locked));
  }
  const auto copies = find_copies(folder, exporter.result.warnings);
  if (!copies) return copies.error();
  const auto saved = read_saved_state(data);
  for (const std::filesystem::path& copy : *copies) {
    const auto done = exporter.export_copy(copy, saved ? saved->chosen.get() : nullptr);
    if (!done) return done.error();
  }
  return std::move(exporter.result);
}

}  // namespace dkv::cli
