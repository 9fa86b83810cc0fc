// The last read error of a background task that retries. It is logged once, not at every attempt.
#pragma once

#include <string>

#include "actors/execution/primary_state.hpp"

namespace dkv {

class ReadErrors {
 public:
  /// Call after each attempt. `what` says what an error prevents.
  template <class Value>
  void note(const PrimaryState& state, const char* what, const Result<Value>& result, Effects& out) {
    if (result) return clear();
    const bool is_first = problem_.empty();
    problem_ = std::string(what) + ": " + result.error().message;
    if (is_first) state.log(LogLevel::error, problem_, out);
  }
  void clear() { problem_.clear(); }
  /// Empty if the last attempt succeeded.
  const std::string& problem() const { return problem_; }

 private:
  std::string problem_;
};

}  // namespace dkv
