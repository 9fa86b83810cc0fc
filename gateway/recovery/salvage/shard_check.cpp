#include "gateway/recovery/salvage/shard_check.hpp"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <utility>

#include "actors/runtime/posix_disk.hpp"
#include "gateway/common/folder/copy_markers.hpp"
#include "gateway/common/folder/small_file.hpp"

namespace dkv {

namespace {

void take_problems(ShardReport& report, const Problems& from, const std::string& prefix) {
  for (const Problem& problem : from.first) {
    report.problems.add({problem.file.empty() ? "" : prefix + problem.file, problem.offset, problem.what});
  }
  report.problems.count += from.count - from.first.size();
}

/// What of the log the store needs, if that can be said.
std::optional<Log::StoreReach> reach_of(const StoreSurvey& store) {
  if (!store.applied) return std::nullopt;
  // Marked for a copy of which nothing has come: a start begins the log anew.
  if (store.import && !store.import->begun) return std::nullopt;
  return Log::StoreReach{*store.applied, store.reached.value_or(*store.applied)};
}

}  // namespace

ShardReport check_shard(const DataFolder& data, const std::string& name, const CheckProgress& progress) {
  const DataFolder::ShardFolder folder = data.shard_paths(name);
  ShardReport report{.name = name};
  constexpr auto kReadOnly = PosixDisk::Access::read_only;
  report.store.applied = Position{};  // of a start that died before there was one
  if (std::filesystem::exists(folder.store)) {
    PosixDisk disk(folder.store, kReadOnly);
    auto store = check_store(disk, progress);
    if (!store) {
      report.unchecked = store.error().message;
      return report;
    }
    report.store = std::move(*store);
  }
  Log log(std::make_unique<PosixDisk>(folder.log, kReadOnly), LogOptions{});
  auto found = log.verify(reach_of(report.store), progress);
  if (!found) {
    report.unchecked = found.error().message;
    return report;
  }
  report.log = std::move(*found);
  take_problems(report, report.store.problems, "store/");
  take_problems(report, report.log.problems, "");
  const auto incarnation =
      read_protected(folder.log + "/" + DataFolder::kIncarnationFile, kIncarnationFormat);
  if (incarnation && incarnation->state == ProtectedFile::State::lost)
    report.problems.add(
        {DataFolder::kIncarnationFile, std::nullopt, "it is damaged, and has no intact copy"});
  if (const auto marker = read_small_file(folder.log + "/" + kDamagedFile); marker && *marker) {
    report.is_marked = true;
    std::string why = (*marker)->substr(0, (*marker)->find('\n'));
    std::ranges::replace_if(
        why, [](char c) { return c < ' ' || c > '~'; }, '?');  // it may be damaged too
    report.problems.add({kDamagedFile, std::nullopt, "the node has marked this replica as damaged: " + why});
  }
  if (report.store.shard && report.log.shard && report.store.shard != report.log.shard) {
    report.problems.add({"", std::nullopt,
                         "the log belongs to shard number " + std::to_string(report.log.shard->value) +
                             ", but the store to number " + std::to_string(report.store.shard->value)});
  }
  return report;
}

}  // namespace dkv
