// How long a call retries refused logins. A node may not know a new user yet, and a credentials file may be
// replaced a moment after its token.
#pragma once

#include <chrono>

namespace dkv::client {

class LoginGrace {
 public:
  static constexpr std::chrono::seconds kLength{1};

  /// Records a refusal, and returns whether the call should fail. After a long pause the grace starts again.
  bool is_over(std::chrono::steady_clock::time_point now) {
    if (now > last_ + 2 * kLength) first_ = now;
    last_ = now;
    return now >= first_ + kLength;
  }

 private:
  std::chrono::steady_clock::time_point first_ = std::chrono::steady_clock::time_point::min();
  std::chrono::steady_clock::time_point last_ = first_;
};

}  // namespace dkv::client
