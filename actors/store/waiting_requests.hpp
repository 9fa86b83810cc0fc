// Clients' requests that wait for the disk. None of them has had any effect.
//
// The requests of one connection run in the order of their arrival, so those behind a waiting one wait too.
// Other connections go ahead.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "actors/reply.hpp"
#include "actors/safety_rule.hpp"
#include "actors/store/disk_reads.hpp"
#include "actors/store/memory_share.hpp"

namespace dkv {

class WaitingRequests {
 public:
  struct Request {
    Asker asker;
    rpc::Request request;
    std::string connection;  // empty: the sender awaits each reply
    TimePoint since;
    DiskWait disk{};
  };

  /// `ceiling` caps `max_bytes`, and must outlive this. `keeps_order`: R26.
  WaitingRequests(NodeId node, std::size_t max_bytes, const Ceiling& ceiling, SafetyRule keeps_order = {})
      : node_(node), max_bytes_(max_bytes), ceiling_(ceiling), keeps_order_(keeps_order) {}

  /// Whether a new request of this connection must wait.
  bool blocks(const std::string& connection) const {
    return !queues_.empty() && keeps_order_ && queues_.contains({connection, 0});
  }
  /// Past the limits it refuses the request as overloaded.
  void add(Request waiting, Effects& out);
  /// Removes all, each connection's in their order.
  std::vector<Request> take_all();
  void on_pages_loaded() { may_resume_ = true; }
  /// resume() may find something to run, so the next turn is due at once.
  bool may_resume() const { return may_resume_; }
  /// Offers some of the requests that can go on. `run` returns false if the request waits for the disk again.
  void resume(TimePoint now, const std::function<bool(Request&)>& run, Effects& out);
  void refuse_all(const std::string& reason, Effects& out);

 private:
  /// A request without a connection has a queue of its own, with a number above 0.
  using QueueName = std::pair<std::string, std::uint64_t>;

  void refuse(Request& waiting, Error error, Effects& out) const;

  NodeId node_;
  std::size_t max_bytes_;
  const Ceiling& ceiling_;
  SafetyRule keeps_order_;
  std::map<QueueName, std::deque<std::pair<Request, std::size_t>>> queues_;  // with their sizes
  QueueName last_resumed_;                                                   // queues take turns
  std::uint64_t last_number_ = 0;
  std::size_t bytes_ = 0;
  bool may_resume_ = false;
};

}  // namespace dkv
