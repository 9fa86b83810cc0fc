// A loop that serves connections (epoll), as long as that takes no waiting: it reads requests, hands keys and
// batches to the backend many at a time, and writes the answers when the replies have come. What has to wait
// for something else, or is large, goes to a worker and comes back.
// Each request thread runs one, in slices of about a millisecond. The first loop accepts connections, and
// deals each to the loop that has the fewest. Beyond the connection limit, the one that has been idle longest
// on any loop is closed for a new one. On a secure node, connections that have not authenticated go first
// once they hold a tenth of the limit.
//
// Why not httplib's own accept loop: it ends for good on any error but EMFILE, has a backlog of 5, and
// gives each connection a thread for its lifetime.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <sys/epoll.h>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/hosted_loop.hpp"
#include "gateway/server/http/kv/waits.hpp"
#include "gateway/server/http/server/busy_poll.hpp"
#include "gateway/server/http/server/call_stream/call_streams.hpp"
#include "gateway/server/http/server/listener.hpp"
#include "gateway/server/http/server/loop_group.hpp"
#include "gateway/server/http/server/responder.hpp"
#include "gateway/server/http/server/socket_batch.hpp"

namespace dkv::http {

class EventLoop final : private HostedLoop {
 public:
  /// Takes a connection that the loop does not serve now; `timed_out`: its deadline has passed.
  using ToWorker = std::function<void(ConnectionPtr, bool timed_out)>;

  struct Options {
    std::size_t max_connections = 10'000;
    // See HttpServerOptions.
    std::chrono::milliseconds call_timeout{};
    std::chrono::milliseconds retry_time{};
    std::chrono::milliseconds queue_timeout{};
    std::function<void(std::size_t, HostedLoop*)> run_loop{};
    std::size_t cores = 1;
  };

  /// The loop with this `number` in `loops`. It owns `listener`, which is a listening, non-blocking socket
  /// for the first loop, and -1 for the others. Throws std::system_error when the system has no descriptors
  /// left.
  EventLoop(std::size_t number, LoopGroup& loops, int listener, Shared& shared, Options options, Api& api,
            Backend& backend, ToWorker to_worker);
  /// end()
  ~EventLoop() override;

  /// From here on `to_worker` is called. Without a `batch`, each read and send is a system call.
  void start(std::unique_ptr<SocketBatch> batch);
  /// The watcher's thread. Only for a watch of this loop: see PrefixWaits::loop_of().
  void tell(const WatchNews& news);
  /// Has the listener closed, and every connection after its next answer or a short silence. Never waits.
  /// Idempotent; one thread at a time.
  void stop();
  /// Any thread. False once stop() has taken effect.
  bool is_listening() const { return listener_.is_open(); }
  /// stop(), and ends the loop: who still waits for a reply is told that there is none. Idempotent.
  void end();

 private:
  int descriptor() const override { return epoll_.get(); }
  std::chrono::nanoseconds patience() override;
  void before_turn(bool is_readable) override;
  void after_turn() override;
  void read_mail();
  void take_mail(Mailbox::Mail& mail);
  void read_events();
  void catch_up(std::span<const epoll_event> events, bool has_more);
  void read_ahead(std::span<const epoll_event> events);
  void receive_batch();
  void serve_due();
  void answer_replies();
  void send_batch();
  void expire();
  void submit();
  void begin_stop();

  bool admit(int fd);
  void deal(ConnectionPtr connection, std::size_t loop);
  bool make_room(ConnectionPtr newcomer, bool is_chosen);
  bool find_slot(ConnectionSlot& slot);
  void displace(Held& held, ConnectionSlot* heir);
  ConnectionPtr let_go(Held& held);
  inline void on_events(Held& held, std::uint32_t events);
  void on_hang_up(Held& held, std::uint32_t events);
  void serve(Held& held, bool timed_out);
  void settle(Held& held, const Wait& wait);

  void await_room(Held& held);
  void on_turn(RoomQueue::Turn& turn);

  void ask(Held& held);
  void ask_for_names();
  void begin_wait(Held& held);
  bool returns_home(Held& held);
  inline void on_reply(CallPtr call);
  void answer(Held& held, CallPtr call);
  void give_up(Held& held);
  void resume(Held& held);
  void review_wait(Held& held);
  void review_waits();

  const std::size_t number_;
  LoopGroup& loops_;
  const bool has_other_loops_ = loops_.size() > 1;
  Shared& shared_;
  const Options options_;
  ShardNames& shard_names_;
  Backend& backend_;
  const ToWorker to_worker_;
  Descriptor epoll_;
  Listener listener_;
  Mailbox& mailbox_ = loops_.mailbox(number_);
  bool runs_ = false;  // known to whoever starts and stops it

  // All below belongs to the thread that runs the loop.
  Slice slice_;
  bool defers_answers_ = false;  // the slice is over
  bool has_asked_for_names_ = false;
  std::size_t rounds_since_stall_ = 0;  // of catch_up()
  std::size_t last_dealt_ = 0;          // the loop
  std::unique_ptr<SocketBatch> batch_;  // may be null
  std::vector<int> unsent_;             // the connections that wait for it; empty between turns
  BusyPoll busy_poll_;
  Responder responder_;
  ConnectionTable connections_;
  CallQueue calls_{number_, connections_,          mailbox_,           backend_,
                   slice_,  options_.call_timeout, options_.retry_time};
  Waits waits_{
      connections_,       calls_,   shared_,
      backend_,           mailbox_, {number_, loops_.size(), options_.call_timeout, options_.queue_timeout},
      options_.retry_time};
  CallStreams streams_{connections_,
                       calls_,
                       shared_,
                       backend_,
                       shard_names_,
                       slice_,
                       {number_, loops_.size(), options_.queue_timeout}};
};

}  // namespace dkv::http
