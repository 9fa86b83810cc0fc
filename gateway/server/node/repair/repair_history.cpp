#include "gateway/server/node/repair/repair_history.hpp"

#include <algorithm>
#include <sstream>

#include "gateway/common/folder/small_file.hpp"

namespace dkv {

namespace {
constexpr std::int64_t kRepairMemorySeconds = std::chrono::seconds(std::chrono::weeks(1)).count();

std::int64_t unix_seconds_of(RepairHistory::Time time) {
  return std::chrono::duration_cast<std::chrono::seconds>(time.time_since_epoch()).count();
}
}  // namespace

void RepairHistory::refresh(Time now) {
  if (is_saved_) load();
  const std::int64_t seconds = unix_seconds_of(now);
  std::erase_if(repairs_,
                [&](const Entry& entry) { return entry.unix_seconds <= seconds - kRepairMemorySeconds; });
  for (Entry& entry : repairs_) {
    // After the clock was set back, a repair still counts for a week at most.
    if (entry.unix_seconds <= seconds) continue;
    entry.unix_seconds = seconds;
    is_saved_ = false;
  }
  if (!is_saved_) (void)save();
}

Result<void> RepairHistory::add(const std::string& shard, Time now) {
  repairs_.push_back({unix_seconds_of(now), shard});
  return save();
}

std::size_t RepairHistory::count_of(const std::string& shard) const {
  return static_cast<std::size_t>(std::ranges::count(repairs_, shard, &Entry::shard));
}

/// Keeps what it knows if the file cannot be read.
void RepairHistory::load() {
  const auto text = read_small_file(file_);
  if (!text) return;
  repairs_.clear();
  std::istringstream lines(text->value_or(""));
  for (std::string line; std::getline(lines, line);) {
    Entry entry;
    if (std::istringstream(line) >> entry.unix_seconds >> entry.shard) repairs_.push_back(std::move(entry));
  }
}

Result<void> RepairHistory::save() {
  std::string text;
  for (const Entry& entry : repairs_) text += std::to_string(entry.unix_seconds) + ' ' + entry.shard + '\n';
  auto written = write_small_file(file_, text);
  is_saved_ = written.has_value();
  return written;
}

}  // namespace dkv
