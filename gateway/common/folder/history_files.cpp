#include "gateway/common/folder/history_files.hpp"

#include <sstream>

#include "gateway/common/folder/small_file.hpp"

namespace dkv {

namespace {
/// One line "EPOCH ID" for each state.
constexpr const char* kShardHistoryFile = "/history";
}  // namespace

std::shared_ptr<ShardHistory> HistoryFiles::open(const std::string& folder) {
  auto history = std::make_shared<ShardHistory>();
  std::istringstream lines(text_or_empty(folder + kShardHistoryFile));
  for (ShardHistory::State state; lines >> state.epoch.value >> state.id;) history->add(state);
  return all_[folder] = history;
}

void HistoryFiles::save_all() const {
  for (const auto& [folder, history] : all_) {
    std::ostringstream lines;
    for (const ShardHistory::State& state : history->states())
      lines << state.epoch.value << ' ' << state.id << '\n';
    static_cast<void>(write_small_file(folder + kShardHistoryFile, lines.str()));
  }
}

}  // namespace dkv
