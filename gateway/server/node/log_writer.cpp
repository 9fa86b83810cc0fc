#include "gateway/server/node/log_writer.hpp"

#include <cerrno>
#include <csignal>
#include <new>
#include <poll.h>
#include <pthread.h>
#include <string_view>
#include <unistd.h>
#include <utility>

#include "actors/runtime/zmq/time_slice.hpp"

namespace dkv {

namespace {

/// Also true if a write would fail at once. A negative timeout is endless.
bool await_writable(int fd, std::chrono::milliseconds timeout) {
  pollfd wanted{.fd = fd, .events = POLLOUT, .revents = 0};
  return ::poll(&wanted, 1, static_cast<int>(timeout.count())) > 0;
}

bool write_whole_line(int fd, std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = ::write(fd, text.data(), text.size());
    if (written > 0) {
      text.remove_prefix(static_cast<std::size_t>(written));
    } else if (written < 0 && errno == EAGAIN) {  // another process has made it non-blocking
      await_writable(fd, std::chrono::milliseconds{-1});
    } else if (written == 0 || errno != EINTR) {
      return false;
    }
  }
  return true;
}

/// A closed pipe, a file at its size limit and a terminal with `tostop` would end or stop the process.
void block_signals_of_writes() {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int number : {SIGPIPE, SIGXFSZ, SIGTTOU}) sigaddset(&signals, number);
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

}  // namespace

LogWriter::LogWriter(int fd, Limits limits, Describe describe)
    : fd_(fd), limits_(limits), describe_(std::move(describe)) {}

LogWriter::~LogWriter() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  has_work_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void LogWriter::start() {
  thread_ = std::thread([this] { run(); });
}

void LogWriter::write(std::string text, Kind kind) {
  const bool is_audit = kind == Kind::audit;
  Line line{.text = std::move(text), .if_lost = {.lines = 1, .audit_lines = is_audit ? 1U : 0U}};
  std::unique_lock lock(mutex_);
  if (queued_bytes_ >= (is_audit ? limits_.audit_bytes : limits_.ordinary_bytes)) return count_as_lost(line);
  push(std::move(line));
  if (!thread_.joinable()) {
    if (await_writable(fd_, limits_.line_wait)) write_oldest(lock);
    return;
  }
  const std::uint64_t number = finished_lines_ + queue_.size();
  const Clock::time_point deadline = queue_.front().queued_at + limits_.line_wait;
  has_work_.notify_one();
  has_progress_.wait_until(lock, deadline, [&] { return finished_lines_ >= number; });
}

void LogWriter::flush() {
  std::unique_lock lock(mutex_);
  has_progress_.wait_for(lock, limits_.flush_wait, [this] { return queue_.empty(); });
}

std::uint64_t LogWriter::dropped_lines() const {
  const std::lock_guard lock(mutex_);
  return dropped_lines_;
}

void LogWriter::run() {
  ::pthread_setname_np(::pthread_self(), "stderr");
  block_signals_of_writes();
  runtime::ask_for_short_slices();  // request threads wait for this one
  std::unique_lock lock(mutex_);
  while (true) {
    has_work_.wait(lock, [this] { return !queue_.empty() || is_stopping_; });
    if (queue_.empty()) return;
    write_oldest(lock);
    has_progress_.notify_all();
  }
}

void LogWriter::push(Line line) { queued_bytes_ += queue_.emplace_back(std::move(line)).text.size(); }

void LogWriter::write_oldest(std::unique_lock<std::mutex>& lock) {
  const Line& line = queue_.front();  // appending to a deque moves no element
  lock.unlock();
  const bool is_written = write_whole_line(fd_, line.text);
  lock.lock();
  if (!is_written) count_as_lost(line);
  if (line.is_report) has_queued_report_ = false;
  queued_bytes_ -= line.text.size();
  queue_.pop_front();
  ++finished_lines_;
  if (is_written && unreported_.lines > 0 && !has_queued_report_) queue_report();
}

void LogWriter::count_as_lost(const Line& line) {
  unreported_.lines += line.if_lost.lines;
  unreported_.audit_lines += line.if_lost.audit_lines;
  if (!line.is_report) ++dropped_lines_;
}

void LogWriter::queue_report() {
  try {
    push({.text = describe_(unreported_), .if_lost = unreported_, .is_report = true});
  } catch (const std::bad_alloc&) {
    return;  // the next line tries again
  }
  unreported_ = {};
  has_queued_report_ = true;
}

}  // namespace dkv
