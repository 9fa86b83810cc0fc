// What other threads have for the event loop. It is woken once for all that has gathered since it fell
// asleep, and not at all while it is awake.
#pragma once

#include <mutex>
#include <utility>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "gateway/http/server/connection.hpp"

namespace dkv::http {

class Mailbox {
 public:
  struct Mail {
    std::vector<rpc::Reply> replies;                          // of the backend
    std::vector<std::pair<ConnectionPtr, Wait>> connections;  // that a worker has served as far as it could
    std::vector<WatchNews> news;                              // of waits, without the events
    bool stops = false;                                       // from now on
    bool ends = false;
  };

  /// Throws std::system_error when the system has no descriptors left.
  Mailbox();

  // Any thread:
  void add(rpc::Reply&& reply);
  void add(ConnectionPtr connection, const Wait& wait);
  void add_news(WatchNews news);
  void stop();
  void end();

  // The loop:
  /// An eventfd, never read: each ring is an edge (EPOLLET).
  int bell() const { return bell_.get(); }
  /// False: there is mail. Else what comes from now on rings.
  bool may_sleep();
  /// Takes what is there. Replies go behind those that `mail` still has; its other lists must be empty.
  void read(Mail& mail);

 private:
  void ring();

  Descriptor bell_;
  std::mutex mutex_;
  Mail mail_;
  bool is_new_ = false;
  bool sleeps_ = false;
};

}  // namespace dkv::http
