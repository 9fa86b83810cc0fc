// The loop that accepts connections and serves them (epoll), as long as that takes no waiting: it reads
// requests, hands keys and batches to the backend many at a time, and writes the answers when the replies
// have come. What has to wait for something else, or is large, goes to a worker and comes back.
// It runs on the router's thread, in slices of about a millisecond.
// It bounds the number of connections: beyond it the one that has been idle longest is closed for a new one.
// On a secure node, connections that have not authenticated go first once they hold a tenth of the limit.
//
// Why not httplib's own accept loop: it ends for good on any error but EMFILE, has a backlog of 5, and
// gives each connection a thread for its lifetime.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <sys/epoll.h>
#include <unordered_map>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/hosted_loop.hpp"
#include "gateway/http/server/busy_poll.hpp"
#include "gateway/http/server/mailbox.hpp"
#include "gateway/http/server/prefix_waits.hpp"
#include "gateway/http/server/responder.hpp"

namespace dkv::http {

class EventLoop final : private HostedLoop {
 public:
  /// Takes a connection that the loop does not serve now; `timed_out`: its deadline has passed.
  using ToWorker = std::function<void(ConnectionPtr, bool timed_out)>;

  struct Options {
    std::size_t max_connections = 10'000;
    std::chrono::milliseconds call_timeout{5'000};  // for the backend's reply
    std::function<void(HostedLoop*)> run_loop{};    // see HttpServerOptions
  };

  /// Owns `listener`, a listening, non-blocking socket. Throws std::system_error when the system has no
  /// descriptors left.
  EventLoop(int listener, Shared& shared, Options options, Api& api, Backend& backend, ToWorker to_worker);
  /// end()
  ~EventLoop() override;

  /// From here on `to_worker` is called.
  void start();
  /// Any thread: a connection that a worker has served as far as it could.
  void add(ConnectionPtr connection, const Wait& wait) { mailbox_.add(std::move(connection), wait); }
  /// The watcher's thread. False if the watch is not one of a waiting request.
  bool tell(const WatchNews& news);
  /// Has the listener closed, and every connection after its next answer or a short silence. Never waits.
  /// Idempotent; one thread at a time.
  void stop();
  /// Any thread. False once stop() has taken effect.
  bool is_listening() const { return is_listening_; }
  /// stop(), and ends the loop: who still waits for a reply is told that there is none. Idempotent.
  void end();

 private:
  struct Held {
    ConnectionPtr connection;
    Clock::time_point deadline{};
    std::uint64_t question = 0;     // the request id of the one whose reply it waits for
    std::uint64_t read_window = 0;  // it counts in reads_ while this is the current one
    bool is_passed_on = false;
    bool is_idle = false;
    bool is_due = false;  // in due_
    Wait::For awaits = Wait::For::input;
    std::uint64_t stranger = 0;  // its key in strangers_
    Waiting* waiting = nullptr;  // the connection's, until the request is answered
    bool is_probed = false;      // by TCP keepalive
  };
  using List = std::list<Held>;
  /// A batch that waits for memory for its answer.
  struct WaitingBatch {
    std::uint64_t question = 0;
    ByteBudget::Share operations;  // of Shared::bodies
  };

  int descriptor() const override { return epoll_.get(); }
  std::chrono::nanoseconds patience() override;
  void before_turn(bool is_readable) override;
  void after_turn() override;
  void run();
  void read_events(Clock::time_point now);
  void serve_due(Clock::time_point until);
  void read_mail();
  void answer_replies(Clock::time_point until);

  void accept_all();
  bool accept_one();
  void admit(int fd);
  void pause_accepting();
  void resume_accepting(Clock::time_point now);
  bool make_room();

  List::iterator hold(ConnectionPtr connection);
  ConnectionPtr let_go(List::iterator held);
  void await(List::iterator held, Clock::time_point deadline, bool is_idle);
  void on_events(int fd, std::uint32_t events);
  void make_due(Held& held);
  void serve(List::iterator held, bool timed_out);
  void settle(List::iterator held, const Wait& wait);
  void expire(Clock::time_point now);
  void begin_stop();

  void ask(List::iterator held);
  void ask_batch(List::iterator held);
  void resume_batches();
  void pass_on(List::iterator held, Clock::time_point timeout_from = Clock::now());
  void ask_again(Held& held);
  void add_forward(const Held& held);
  void end_read(Held& held);
  void submit_reads();
  void number(Held& held);
  rpc::Request question_of(const Held& held) const;
  List::iterator asker(std::uint64_t question);
  bool may_submit() const;
  void submit();
  void submit_to_node(std::vector<rpc::Request>& requests);
  void submit_forwards();
  std::function<void(CallPtr)> to_mailbox();
  void answer(rpc::Reply&& reply);
  void give_up(List::iterator held);

  // In event_loop_waits.cpp.
  void begin_wait(List::iterator held);
  void ask_waiting(List::iterator held);
  bool goes_on_waiting(List::iterator held, rpc::Reply& reply);
  void time_out_wait(List::iterator held);
  void end_wait(Held& held);
  std::optional<Error> why_end_wait(const Held& held) const;
  void review_wait(List::iterator held);
  void review_waits();

  Descriptor listener_;
  Shared& shared_;
  const Options options_;
  Api& api_;
  Backend& backend_;
  const ToWorker to_worker_;
  Descriptor epoll_{::epoll_create1(EPOLL_CLOEXEC)};
  Mailbox mailbox_;
  // Known to whoever starts and stops it.
  bool runs_ = false;
  std::atomic<bool> is_listening_{true};

  // All below belongs to the thread that runs the loop.
  Mailbox::Mail mail_;                // its replies stay until they are answered
  std::size_t answered_replies_ = 0;  // at the front of those
  BusyPoll busy_poll_;
  Responder responder_;
  PrefixWaits prefix_waits_{backend_, shared_.answers, options_.call_timeout};
  std::unordered_map<int, List::iterator> held_;  // by descriptor
  List idle_;  // in the order of their deadlines, which is that of becoming idle
  List busy_;
  std::map<std::uint64_t, List::iterator> strangers_;  // oldest first; some have authenticated since
  std::uint64_t last_stranger_ = 0;
  Clock::time_point look_at_busy_ = Clock::time_point::max();  // none of their deadlines is earlier
  std::deque<int> due_;                      // descriptors of connections to serve, in order
  std::vector<rpc::Request> questions_;      // to be submitted
  std::vector<rpc::Request> writes_;         // to be submitted too, once no more are likely to come
  Clock::time_point gathers_until_;          // while there are some
  std::size_t answered_writes_ = 0;          // since some were submitted: as many may come
  std::vector<ClusterRequest> forwards_;     // to be passed on
  std::deque<std::uint64_t> waiting_reads_;  // then too, by request id, when there are fewer than allowed
  std::size_t reads_ = 0;                    // submitted in this window, and not answered
  std::uint64_t read_window_ = 1;
  Clock::time_point read_window_ends_;
  std::deque<WaitingBatch> waiting_batches_;
  Clock::time_point refuses_batches_at_;        // unless one of them gets its memory first
  std::vector<std::uint64_t> cancelled_waits_;  // to be submitted after forwards_
  std::uint64_t reviewed_generation_ = 0;       // of the AccessControl
  std::uint64_t last_question_ = 0;
  bool stops_ = false;
  bool ends_ = false;
  std::optional<Clock::time_point> accepts_again_;
};

}  // namespace dkv::http
