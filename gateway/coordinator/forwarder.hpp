// Passes requests for other nodes' keys on to their owners, many at a time: one thread with one client of the
// cluster, which no request holds. The client finds the owner, sends again what may be sent again, and ends
// each request by its deadline.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <vector>

#include "gateway/client/client.hpp"

namespace dkv {

class Forwarder {
 public:
  /// Takes replies, with the ids of their requests: on the forwarder's thread, or on the one that passes on.
  using TakeReplies = std::function<void(std::vector<rpc::Reply>)>;

  Forwarder(ClientOptions options, TakeReplies take_replies);
  /// stop()
  ~Forwarder();
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  /// Any thread; never waits. Each request is of one operation, and has an owner.
  void pass_on(std::vector<rpc::Request> requests);
  /// Ends the thread; what is under way gets no reply. Idempotent.
  void stop();

 private:
  struct Sent {
    std::uint64_t request_id = 0;
    std::shared_ptr<Session> session;
  };

  void run();
  void serve();
  void send(Client& client, std::vector<rpc::Request> requests);
  void receive(Client& client);

  const ClientOptions options_;
  const TakeReplies take_replies_;
  std::mutex mutex_;
  std::condition_variable came_;
  std::vector<rpc::Request> waiting_;
  bool stopped_ = false;
  std::unordered_map<std::uint64_t, Sent> sent_;  // by ticket; the thread's own
  std::thread thread_;                            // since the first request
};

}  // namespace dkv
