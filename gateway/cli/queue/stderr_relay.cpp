#include "gateway/cli/queue/stderr_relay.hpp"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/time.h>

namespace dkv::cli {

namespace {
/// Other processes share stderr, so it cannot be made non-blocking. A timer interrupts a write instead.
constexpr timeval kLongestRelayWrite{0, 100'000};
}  // namespace

StderrRelay::StderrRelay(Descriptor pipe) : pipe_(std::move(pipe)) {
  ::fcntl(pipe_.get(), F_SETFL, O_NONBLOCK);
  struct sigaction interrupt {};
  interrupt.sa_handler = [](int) {};
  ::sigaction(SIGALRM, &interrupt, nullptr);
  sigset_t alarm;
  sigemptyset(&alarm);
  sigaddset(&alarm, SIGALRM);
  ::sigprocmask(SIG_UNBLOCK, &alarm, nullptr);
}

pollfd StderrRelay::source() const {
  return is_flushed() ? pollfd{pipe_.get(), POLLIN, 0} : pollfd{STDERR_FILENO, POLLOUT, 0};
}

void StderrRelay::step() {
  if (is_flushed()) read_pipe();
  if (!is_flushed()) write_some();
}

void StderrRelay::read_pipe() {
  int available = 0;
  if (::ioctl(pipe_.get(), FIONREAD, &available) != 0) return;
  std::string bytes(static_cast<std::size_t>(available) + 1, '\0');  // so that 0 means the end
  const ssize_t size = ::read(pipe_.get(), bytes.data(), bytes.size());
  if (size == 0) pipe_.close();
  if (size <= 0) return;
  bytes.resize(static_cast<std::size_t>(size));
  unwritten_ += bytes;
  bytes.insert(0, tail_.bytes.data(), tail_.size);
  tail_.size = std::min(bytes.size(), tail_.bytes.size());
  bytes.copy(tail_.bytes.data(), tail_.size, bytes.size() - tail_.size);
}

/// What cannot be written, as to a closed pipe or a full disk, is dropped.
void StderrRelay::write_some() {
  constexpr itimerval kRunning{kLongestRelayWrite, kLongestRelayWrite};
  constexpr itimerval kStopped{};
  ::setitimer(ITIMER_REAL, &kRunning, nullptr);
  const ssize_t size = ::write(STDERR_FILENO, unwritten_.data(), unwritten_.size());
  if (size < 0 && errno != EINTR && errno != EAGAIN) unwritten_.clear();
  if (size > 0) unwritten_.erase(0, static_cast<std::size_t>(size));
  ::setitimer(ITIMER_REAL, &kStopped, nullptr);
}

}  // namespace dkv::cli
