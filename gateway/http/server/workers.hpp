// The threads that serve connections where that may take long: each waits for the backend's answer within
// it. The queue is bounded by the number of connections, and senders take turns in it.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "actors/runtime/fair_queue.hpp"
#include "gateway/http/server/connection.hpp"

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

  void run();
  bool next(Task& task);

  const Serve serve_;
  std::mutex mutex_;
  std::condition_variable came_;
  FairQueue<Task> queue_;
  bool ends_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace dkv::http
