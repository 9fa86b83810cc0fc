#include "gateway/cli/wait.hpp"

#include <string>
#include <thread>
#include <unistd.h>

#include "gateway/client/connections/awaiting.hpp"
#include "gateway/text/escaping.hpp"

namespace dkv::cli {

namespace {

using WaitClock = std::chrono::steady_clock;

/// A command that polls has short requests, and names a silent node between them too.
constexpr std::chrono::seconds kSilenceShownFor{1};

thread_local const Wait* shown_wait = nullptr;  // the one that began or paused last
thread_local std::string last_awaited;
thread_local WaitClock::time_point last_awaited_at;

void show_waiting_line(const std::string& subject, WaitClock::duration waited) {
  const auto seconds = waited / std::chrono::seconds(1);
  show_progress_line("Waiting for " + escape_controls(subject) +
                     (seconds > 0 ? ": " + std::to_string(seconds) + 's' : ""));
}

}  // namespace

Wait::Wait(const char* subject, std::chrono::nanoseconds timeout) : subject_(subject), timeout_(timeout) {
  if (subject_ != kSilent) shown_wait = this;
}

Wait::~Wait() {
  if (subject_ == kSilent) return;
  if (shown_wait == this) shown_wait = nullptr;
  erase_progress_line();
}

void Wait::show_awaited_nodes() {
  if (isatty(STDERR_FILENO) == 0) return;
  client::Awaiting::set_listener([](const std::string& whom, WaitClock::duration waited) {
    if (whom.empty()) return erase_progress_line();
    last_awaited = whom;
    last_awaited_at = WaitClock::now();
    shown_wait != nullptr ? shown_wait->show(last_awaited_at) : show_waiting_line(whom, waited);
  });
}

void Wait::pause(std::chrono::nanoseconds interval) const {
  if (subject_ != kSilent) {
    shown_wait = this;
    show(WaitClock::now() + interval);
  }
  std::this_thread::sleep_for(interval);
}

void Wait::show(WaitClock::time_point then) const {
  if (last_awaited_at >= began_at_ && WaitClock::now() - last_awaited_at < kSilenceShownFor) {
    show_waiting_line(subject_ + (" (no answer from " + last_awaited + ')'), then - began_at_);
  } else if (then - began_at_ >= std::chrono::seconds(1)) {
    show_waiting_line(subject_, then - began_at_);
  }
}

}  // namespace dkv::cli
