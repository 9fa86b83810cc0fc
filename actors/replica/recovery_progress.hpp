// How far a replica has come with reading its log after a start: for its status, and a line now and then.
#pragma once

#include <string>

#include "actors/runtime/actor.hpp"

namespace dkv {

class RecoveryProgress {
 public:
  /// Says how far it is, once a second at most.
  void note(const LogRecovered& message, const std::string& shard_name, TimePoint now, Effects& out) {
    done_ = message.bytes_done;
    total_ = message.bytes_total;
    ++unanswered_;
    if (said_at_ == TimePoint{}) said_at_ = now;
    if (now - said_at_ < kInterval) return;
    said_at_ = now;
    out.log(LogLevel::info, "shard " + shard_name + ": " + text());
  }
  /// Asks the log actor for one more chunk for each that was noted.
  void ask_for_more(const Address& log, Effects& out) {
    for (; unanswered_ > 0; --unanswered_) out.send(log, ContinueRecovery{});
  }
  /// Empty before the first note().
  std::string text() const {
    if (total_ == 0) return {};
    constexpr std::uint64_t kMiB = 1 << 20;
    return "replaying the log: " + std::to_string(done_ / kMiB) + " of " + std::to_string(total_ / kMiB) +
           " MiB";
  }

 private:
  static constexpr Duration kInterval = 1s;
  std::uint64_t done_ = 0;
  std::uint64_t total_ = 0;
  int unanswered_ = 0;
  TimePoint said_at_{};
};

}  // namespace dkv
