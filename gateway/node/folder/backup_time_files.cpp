#include "gateway/node/folder/backup_time_files.hpp"

#include <sstream>
#include <utility>

#include "gateway/node/folder/small_file.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {
/// One line with the Unix time in milliseconds.
constexpr const char* kBackupTimeFile = "/backed-up";
}  // namespace

void BackupTimeFiles::open(const std::string& folder, std::shared_ptr<ShardMeasures> measures) {
  std::istringstream line(text_or_empty(folder + kBackupTimeFile));
  std::uint64_t saved_ms = 0;
  if (!(line >> saved_ms) || saved_ms > kMaxTimeMs) saved_ms = 0;
  if (measures->backed_up_ms.value() == 0) measures->backed_up_ms.set(saved_ms);
  all_[folder] = {std::move(measures), saved_ms};
}

void BackupTimeFiles::save(TimePoint now) {
  for (auto& [folder, kept] : all_) {
    const std::uint64_t time_ms = kept.measures->backed_up_ms.value();
    if (time_ms == kept.saved_ms || now < kept.may_save_at) continue;
    kept.may_save_at = now + kInterval;
    if (write_small_file(folder + kBackupTimeFile, std::to_string(time_ms) + '\n')) kept.saved_ms = time_ms;
  }
}

}  // namespace dkv
