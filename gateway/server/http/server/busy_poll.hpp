// Decides when the event loop polls instead of sleeping. To wake a thread takes longer than to serve a small
// request. So the loop polls briefly after an answer, but only if the previous request followed its answer
// that quickly. An idle node sleeps, and so does one whose clients are slower or further away.
#pragma once

#include <chrono>
#include <cstddef>

namespace dkv::http {

class BusyPoll {
 public:
  using TimePoint = std::chrono::steady_clock::time_point;

  /// A client on this machine or in the same rack sends its next request within this time.
  static constexpr std::chrono::microseconds kWindow{120};

  /// Unless the loops leave a processor free, polling would only delay the client, or another loop.
  BusyPoll(std::size_t processors, std::size_t loops) : is_allowed_(processors > loops) {}

  void answered(TimePoint now) {
    answered_at_ = now;
    polls_ = is_allowed_ && is_quick_;
  }
  void received(TimePoint now) {
    is_quick_ = now < answered_at_ + kWindow;
    polls_ = false;
  }
  bool polls(TimePoint now) const { return polls_ && now < answered_at_ + kWindow; }

 private:
  bool is_allowed_;
  bool is_quick_ = false;
  bool polls_ = false;
  TimePoint answered_at_{};
};

}  // namespace dkv::http
