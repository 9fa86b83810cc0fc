#include "gateway/recovery/backup/history_guard.hpp"

#include "messages/admin/backup.hpp"

namespace dkv::backup {

bool HistoryGuard::take(Result<std::string>& answer) {
  if (answer) {
    const auto state = take_state(*answer);
    if (state) {
      state_ = *state;
    } else {
      answer = state.error();
    }
    return true;
  }
  if (answer.error().code != Errc::condition_failed) return true;
  state_ = 0;
  return false;
}

}  // namespace dkv::backup
