#include "gateway/server/http/server/scan_threads.hpp"

#include <system_error>

namespace dkv::http {

bool ScanThreads::add(std::function<void()> task) {
  std::unique_lock lock(mutex_);
  if (has_ended_) return false;
  try {
    if (tasks_.size() >= idle_ && threads_.size() < kMaxThreads) threads_.emplace_back([this] { run(); });
  } catch (const std::system_error&) {
    if (threads_.empty()) return false;
  }
  tasks_.push_back(std::move(task));
  lock.unlock();
  changed_.notify_one();
  return true;
}

void ScanThreads::end() {
  std::unique_lock lock(mutex_);
  has_ended_ = true;
  lock.unlock();
  changed_.notify_all();
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

void ScanThreads::run() {
  std::unique_lock lock(mutex_);
  while (true) {
    ++idle_;
    changed_.wait(lock, [this] { return has_ended_ || !tasks_.empty(); });
    --idle_;
    if (has_ended_) return;
    const auto task = std::move(tasks_.front());
    tasks_.pop_front();
    lock.unlock();
    task();
    lock.lock();
  }
}

}  // namespace dkv::http
