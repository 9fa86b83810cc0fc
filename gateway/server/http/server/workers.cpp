#include "gateway/server/http/server/workers.hpp"

#include <algorithm>
#include <system_error>
#include <utility>

namespace dkv::http {

namespace {
constexpr std::chrono::seconds kRenewAfter{1};
}  // namespace

Workers::Workers(std::size_t count, Serve serve) : serve_(std::move(serve)), workers_(count) {
  for (Worker& worker : workers_) idle_.push_back(&worker);
  try {
    for (Worker& worker : workers_) worker.thread = start_thread(worker);
  } catch (const std::system_error&) {
    end();
    throw;
  }
}

Workers::~Workers() { end(); }

void Workers::add(ConnectionPtr connection, bool timed_out) {
  std::unique_lock lock(mutex_);
  if (ends_) return;
  const std::uint64_t sender = connection->exchange().sender;
  queue_.push(sender, {std::move(connection), timed_out});
  if (idle_.empty()) return;
  Worker& worker = *idle_.back();
  idle_.pop_back();
  lock.unlock();
  worker.woken.notify_one();
}

void Workers::end() {
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
    idle_.clear();
  }
  for (Worker& worker : workers_) worker.woken.notify_one();
  for (Worker& worker : workers_) {
    if (worker.thread.joinable()) worker.thread.join();
  }
}

std::thread Workers::start_thread(Worker& worker) {
  return std::thread([this, &worker] { run(worker); });
}

/// A thread begins idle, and sleeps until its worker is taken out of idle_.
void Workers::run(Worker& worker) {
  const auto is_woken = [&] { return std::find(idle_.begin(), idle_.end(), &worker) == idle_.end(); };
  std::unique_lock lock(mutex_);
  if (std::thread former = std::move(worker.former); former.joinable()) {
    lock.unlock();
    former.join();
    lock.lock();
  }
  do {
    worker.woken.wait(lock, is_woken);
    serve_queue(lock);
    if (ends_) return;
    idle_.push_back(&worker);
  } while (worker.woken.wait_for(lock, kRenewAfter, is_woken) || !renew(worker));
}

void Workers::serve_queue(std::unique_lock<std::mutex>& lock) {
  while (!queue_.empty()) {
    Task task = queue_.pop();
    lock.unlock();
    serve_(std::move(task.connection), task.timed_out);
    lock.lock();
  }
}

/// Gives the worker a new thread, if the system allows one. Only the end of a thread frees the pages of its
/// stack, almost 1 MiB after some handlers, and the blocks that malloc has cached for it.
bool Workers::renew(Worker& worker) {
  try {
    worker.former = std::exchange(worker.thread, start_thread(worker));
    return true;
  } catch (const std::system_error&) {
    return false;
  }
}

}  // namespace dkv::http
