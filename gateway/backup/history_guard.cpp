#include "gateway/backup/history_guard.hpp"

#include <utility>

#include "messages/backup.hpp"

namespace dkv::backup {

bool HistoryGuard::take(Result<std::string>& answer, std::uint64_t registered) {
  if (is_primary_old_) {
    if (answer || answer.error().code != Errc::forbidden) return true;
    // It may have been upgraded, and take this for a backup of 0.1.2. A lack of rights will show again.
    forget_primary();
    answer = Error{Errc::unavailable, "its primary has been upgraded"};
    return true;
  }
  if (answer) {
    const auto state = take_state(*answer);
    if (state) {
      state_ = *state;
    } else {
      answer = state.error();
    }
    return true;
  }
  if (answer.error().code == Errc::condition_failed) {
    state_ = 0;
    return false;
  }
  if (answer.error().code != Errc::bad_request) return true;
  is_primary_old_ = true;
  answer = Error{Errc::unavailable, "its primary is older than 0.2.0"};
  const std::uint64_t stored = std::exchange(state_, registered);
  return stored == 0 || stored == registered;
}

}  // namespace dkv::backup
