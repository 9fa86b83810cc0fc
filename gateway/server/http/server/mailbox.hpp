// What the backend and other threads have for an event loop. It is woken once for all that has gathered
// since it fell asleep, and not at all while it is awake. A reply on the loop's own thread takes no lock.
#pragma once

#include <atomic>
#include <deque>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "gateway/server/http/queues/queue_news.hpp"
#include "gateway/server/http/server/connection.hpp"

namespace dkv::http {

class Mailbox {
 public:
  struct Mail {
    std::vector<std::pair<ConnectionPtr, Wait>> connections;  // from a worker or another loop
    std::vector<ConnectionPtr> newcomers;                     // see EventLoop::make_room()
    std::vector<WatchNews> news;                              // of waits, without the events
    std::vector<QueueNews> queue_news;
    std::vector<RoomQueue::Turn> turns;
    std::vector<int> revoked_waits;  // by descriptor
    bool is_room_stalled = false;
    bool may_accept = false;  // another loop has made room
    bool stops = false;
  };

  /// Throws std::system_error when the system has no descriptors left.
  Mailbox();

  // Any thread:
  void add(CallPtr answered);
  void add(ConnectionPtr connection, const Wait& wait) {
    post([&](Mail& mail) { mail.connections.emplace_back(std::move(connection), wait); });
  }
  /// Lets `change` add to the mail, under the lock.
  template <class Change>
  void post(const Change& change) {
    const std::lock_guard lock(mutex_);
    change(mail_);
    ring();
  }
  /// From now on, every reply takes the lock. Call it before the loop leaves its thread.
  void expect_other_reader() { has_one_reader_ = false; }

  // The loop:
  /// An eventfd, never read: each ring is an edge (EPOLLET).
  int bell() const { return bell_.get(); }
  /// Returns false if read() has messages. Otherwise the next message wakes the thread.
  bool may_sleep();
  /// Takes what is there, and queues the replies of other threads for next_reply().
  std::optional<Mail> read();
  bool has_replies() const { return !replies_.empty(); }
  /// Requires has_replies().
  CallPtr next_reply();

 private:
  void ring();

  Descriptor bell_;
  std::atomic<std::thread::id> reader_{};
  std::atomic<bool> has_one_reader_{true};
  std::deque<CallPtr> replies_;  // only the reader uses them
  std::mutex mutex_;             // guards the rest
  std::vector<CallPtr> posted_replies_;
  Mail mail_;
  bool is_new_ = false;
  bool sleeps_ = false;
};

}  // namespace dkv::http
