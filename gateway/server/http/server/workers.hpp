// The threads that serve connections where that may take long: each waits for the backend's answer within
// it. The queue is bounded by the number of connections, and senders take turns in it. The worker
// that became idle last is woken first, so the number of threads that hold memory follows the load.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "actors/flow/fair_queue.hpp"
#include "gateway/server/http/server/connection.hpp"

namespace dkv::http {

class Workers {
 public:
  using Serve = std::function<void(ConnectionPtr, bool timed_out)>;

  Workers(std::size_t count, Serve serve);
  /// end()
  ~Workers();

  /// Any thread. After end() the connection is closed instead.
  void add(ConnectionPtr connection, bool timed_out);
  /// Lets the threads end once the queue is empty, and waits for each, however long its call takes.
  /// Idempotent.
  void end();

 private:
  struct Task {
    ConnectionPtr connection;
    bool timed_out = false;
  };

  struct Worker {
    std::condition_variable woken;
    std::thread thread;
    std::thread former;  // until its successor has joined it
  };

  std::thread start_thread(Worker& worker);
  void run(Worker& worker);
  void serve_queue(std::unique_lock<std::mutex>& lock);
  bool renew(Worker& worker);

  const Serve serve_;
  std::mutex mutex_;
  std::vector<Worker> workers_;
  std::vector<Worker*> idle_;  // in the order in which they became idle
  FairQueue<Task> queue_;
  bool ends_ = false;
};

}  // namespace dkv::http
