#include "gateway/http/server/workers.hpp"

namespace dkv::http {

Workers::Workers(std::size_t count, Serve serve) : serve_(std::move(serve)) {
  for (std::size_t worker = 0; worker < count; ++worker) threads_.emplace_back([this] { run(); });
}

Workers::~Workers() { end(); }

void Workers::add(ConnectionPtr connection, bool timed_out) {
  {
    const std::lock_guard lock(mutex_);
    if (ends_) return;
    const std::uint64_t sender = connection->exchange().sender;
    queue_.push(sender, {std::move(connection), timed_out});
  }
  came_.notify_one();
}

void Workers::end() {
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
  }
  came_.notify_all();
  for (auto& thread : threads_) thread.join();
  threads_.clear();
}

void Workers::run() {
  Task task;
  while (next(task)) serve_(std::move(task.connection), task.timed_out);
}

bool Workers::next(Task& task) {
  std::unique_lock lock(mutex_);
  came_.wait(lock, [this] { return ends_ || !queue_.empty(); });
  if (queue_.empty()) return false;
  task = queue_.pop();
  return true;
}

}  // namespace dkv::http
