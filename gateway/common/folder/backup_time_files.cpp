#include "gateway/common/folder/backup_time_files.hpp"

#include <sstream>
#include <utility>

#include "gateway/common/folder/small_file.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {
/// One line with the Unix time in milliseconds, and kFollowedMark if that point was of `backup --follow`.
constexpr const char* kBackupTimeFile = "/backed-up";
constexpr const char* kFollowedMark = "followed";
}  // namespace

void BackupTimeFiles::open(const std::string& folder, std::shared_ptr<ShardMeasures> measures) {
  std::istringstream line(text_or_empty(folder + kBackupTimeFile));
  std::uint64_t saved_ms = 0;
  if (!(line >> saved_ms) || saved_ms > kMaxTimeMs) saved_ms = 0;
  if (measures->backed_up_ms.value() == 0) measures->backed_up_ms.set(saved_ms);
  if (std::string mark; line >> mark && mark == kFollowedMark && measures->followed_ms.value() == 0)
    measures->followed_ms.set(saved_ms);
  all_[folder] = {std::move(measures), saved_ms};
}

void BackupTimeFiles::save(TimePoint now) {
  for (auto& [folder, kept] : all_) {
    const std::uint64_t time_ms = kept.measures->backed_up_ms.value();
    if (time_ms == kept.saved_ms || now < kept.may_save_at) continue;
    kept.may_save_at = now + kInterval;
    std::string line = std::to_string(time_ms);
    if (kept.measures->followed_ms.value() == time_ms) line.append(" ").append(kFollowedMark);
    if (write_small_file(folder + kBackupTimeFile, line + '\n')) kept.saved_ms = time_ms;
  }
}

}  // namespace dkv
