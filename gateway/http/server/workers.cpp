#include "gateway/http/server/workers.hpp"

#include <algorithm>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

namespace dkv::http {

namespace {

constexpr std::chrono::seconds kKeepStackFor{1};

/// Frees the pages that deeper calls have used. A Topology takes 64 KiB, and some handlers stack up a dozen.
void release_unused_stack() {
  pthread_attr_t attributes;
  if (::pthread_getattr_np(::pthread_self(), &attributes) != 0) return;
  void* lowest = nullptr;
  std::size_t size = 0;
  ::pthread_attr_getstack(&attributes, &lowest, &size);
  ::pthread_attr_destroy(&attributes);
  constexpr std::size_t kMarginBytes = std::size_t{16} << 10;  // for this frame and that of madvise()
  const auto page = static_cast<std::size_t>(::getpagesize());
  const auto unused = static_cast<std::size_t>(static_cast<char*>(__builtin_frame_address(0)) -
                                               static_cast<char*>(lowest));
  if (unused > kMarginBytes && unused < size)
    ::madvise(lowest, (unused - kMarginBytes) / page * page, MADV_DONTNEED);
}

}  // namespace

Workers::Workers(std::size_t count, Serve serve) : serve_(std::move(serve)), signals_(count) {
  for (auto& signal : signals_) threads_.emplace_back([this, &signal] { run(signal); });
}

Workers::~Workers() { end(); }

void Workers::add(ConnectionPtr connection, bool timed_out) {
  std::unique_lock lock(mutex_);
  if (ends_) return;
  const std::uint64_t sender = connection->exchange().sender;
  queue_.push(sender, {std::move(connection), timed_out});
  if (idle_.empty()) return;
  std::condition_variable& signal = *idle_.back();
  idle_.pop_back();
  lock.unlock();
  signal.notify_one();
}

void Workers::end() {
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
    idle_.clear();
  }
  for (auto& signal : signals_) signal.notify_one();
  for (auto& thread : threads_) thread.join();
  threads_.clear();
}

void Workers::run(std::condition_variable& signal) {
  Task task;
  while (next(task, signal)) serve_(std::move(task.connection), task.timed_out);
}

bool Workers::next(Task& task, std::condition_variable& signal) {
  std::unique_lock lock(mutex_);
  while (queue_.empty()) {
    if (ends_) return false;
    sleep(lock, signal);
  }
  task = queue_.pop();
  return true;
}

/// Returns once another thread has taken `signal` out of idle_.
void Workers::sleep(std::unique_lock<std::mutex>& lock, std::condition_variable& signal) {
  idle_.push_back(&signal);
  const auto is_woken = [&] { return std::find(idle_.begin(), idle_.end(), &signal) == idle_.end(); };
  if (signal.wait_for(lock, kKeepStackFor, is_woken)) return;
  lock.unlock();
  release_unused_stack();
  lock.lock();
  signal.wait(lock, is_woken);
}

}  // namespace dkv::http
