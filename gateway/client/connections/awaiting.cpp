#include "gateway/client/connections/awaiting.hpp"

#include <utility>

namespace dkv::client {

namespace {

constexpr std::chrono::milliseconds kAwaitingInterval{200};

struct AwaitingThread {
  Awaiting::Listener listener = nullptr;
  Awaiting* innermost = nullptr;
  bool has_reported = false;
  Awaiting::Clock::time_point next_report{};
};

thread_local AwaitingThread awaiting_thread;

}  // namespace

void Awaiting::set_listener(Listener listener) { awaiting_thread.listener = listener; }

Awaiting::Awaiting(std::function<std::string()> whom)
    : whom_(std::move(whom)), outer_(std::exchange(awaiting_thread.innermost, this)) {
  if (awaiting_thread.listener != nullptr) since_ = outer_ != nullptr ? outer_->since_ : Clock::now();
}

Awaiting::~Awaiting() {
  AwaitingThread& thread = awaiting_thread;
  thread.innermost = outer_;
  if (outer_ != nullptr || !std::exchange(thread.has_reported, false)) return;
  thread.next_report = {};
  if (thread.listener != nullptr) thread.listener({}, {});
}

Awaiting::Clock::time_point Awaiting::report(Clock::time_point now) {
  AwaitingThread& thread = awaiting_thread;
  if (thread.listener == nullptr || thread.innermost == nullptr) return Clock::time_point::max();
  const Clock::time_point since = thread.innermost->since_;
  if (now < since + kQuietTime) return since + kQuietTime;
  if (now < thread.next_report) return thread.next_report;
  const std::string whom = thread.innermost->whom_();
  if (std::exchange(thread.has_reported, !whom.empty()) || !whom.empty()) thread.listener(whom, now - since);
  thread.next_report = now + kAwaitingInterval;
  return thread.next_report;
}

}  // namespace dkv::client
