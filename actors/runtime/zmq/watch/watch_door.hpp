// The way from threads that are no actors (the HTTP server's) to the node's watcher, straight into its
// thread's inbox: watches cost the main thread nothing.
#pragma once

#include <mutex>

#include "actors/runtime/zmq/inbox.hpp"

namespace dkv::runtime {

class WatchDoor {
 public:
  void open(Inbox& inbox, const Address& watcher) {
    const std::lock_guard lock(mutex_);
    watcher_ = watcher;
    inbox_ = &inbox;
  }
  void close() {
    const std::lock_guard lock(mutex_);
    inbox_ = nullptr;
  }
  /// Nothing while it is not open.
  void post(Message message) {
    const std::lock_guard lock(mutex_);
    if (inbox_ == nullptr) return;
    const Address door{watcher_.node, Role::client, {}};
    inbox_->post({door, watcher_, std::move(message)});
  }

 private:
  std::mutex mutex_;
  Inbox* inbox_ = nullptr;
  Address watcher_;
};

}  // namespace dkv::runtime
