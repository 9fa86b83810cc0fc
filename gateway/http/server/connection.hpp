// One client connection as a state machine: reads requests, has them answered, writes the answers, and
// says what it waits for when it cannot go on. It never holds a thread while it waits, so idle, half-sent and
// slow connections cost memory only, and that is bounded:
//   - the head by HeadLimits; the body by its limit and, when large, by Shared::bodies;
//   - answers: no further request is taken up while kFlushBytes of output wait to be sent, and a large
//     answer has its share of Shared::answers until the client has taken it;
//   - a slow transfer whose share others wait for moves to a spool;
//   - buffers that grew for a large one shrink when it is done.
// Every wait has a deadline. One request of a connection is under way at a time: answers come in order.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "actors/runtime/request_thread.hpp"
#include "gateway/http/access/authenticator.hpp"
#include "gateway/http/files/terraform_classifier.hpp"
#include "gateway/http/kv/watch.hpp"
#include "gateway/http/routes.hpp"
#include "gateway/http/server/byte_budget.hpp"
#include "gateway/http/server/exchange.hpp"
#include "gateway/http/server/head.hpp"
#include "gateway/http/server/pace.hpp"
#include "gateway/http/server/room_queue.hpp"
#include "gateway/http/server/slow_requests.hpp"
#include "gateway/http/server/transport.hpp"
#include "gateway/http/server/upload.hpp"
#include "messages/rpc.hpp"

namespace dkv::http {

class Responder;

using Clock = std::chrono::steady_clock;

/// What threads write often must lie so far from what other threads read.
inline constexpr std::size_t kCacheLineBytes = 64;

struct ConnectionLimits {
  HeadLimits head;
  std::chrono::milliseconds head_timeout{5'000};    // from a request's first byte to the end of its head
  std::chrono::milliseconds idle_timeout{620'000};  // between requests
  // Of each such time a body, or an answer, must move what it moves at the least rate.
  std::chrono::milliseconds transfer_timeout{10'000};
  std::size_t min_bytes_per_second = std::size_t{64} << 10;
  std::chrono::milliseconds drain_timeout{10'000};  // after a refusal: for the client to read it
  std::size_t max_streams = 5'000;                  // over all connections
  std::size_t drain_bytes = std::size_t{64} << 20;
};

/// What the connections of one server share.
struct Shared {
  ConnectionLimits limits;
  alignas(kCacheLineBytes) ByteBudget bodies;  // large ones, while they arrive and are acted upon
  ByteBudget waiting_bodies;            // likewise with `wait`, which may keep its share for an hour
  ByteBudget answers;                   // large ones, until they are sent
  ByteBudget scans;                     // counts those that run, in place of bytes
  ByteBudget running;                   // large bodies and transactions, while they are executed
  alignas(kCacheLineBytes) RoomQueue room;

  // Every request reads these.
  alignas(kCacheLineBytes) std::atomic<bool> stopping{false};  // answer what is there, then close
  AccessControl* access = nullptr;                             // only on a secure node
  SlowLog* slow_log = nullptr;

  alignas(kCacheLineBytes) SpoolFolder spools{};
  std::optional<TlsContext> tls{};        // only on a secure node
  std::atomic<std::size_t> open{0};       // connections
  std::atomic<std::size_t> streams{0};    // of them, event streams
  std::atomic<std::size_t> waits{0};      // of them, requests with `wait`
  std::atomic<std::size_t> strangers{0};  // of them: see Connection::is_stranger()
  std::array<std::atomic<std::size_t>, kMaxRequestThreads> open_by_loop{};  // without event streams
};

/// What a connection waits for.
struct Wait {
  enum class For {
    nothing,  ///< it is finished: close it
    input,
    output,
    turn,    ///< others have been kept waiting
    thread,  ///< see Connection::needed_thread()
    room,    ///< see Connection::need()
    reply,   ///< the backend's, to the exchange
    events,  ///< it is a stream from now on: see streams.hpp
  };
  For what = For::nothing;
  Clock::time_point deadline;  // unless it is idle
  bool idle = false;           // between requests: may be closed at any time without loss
};

/// Bytes received and not yet used.
class InputBuffer {
 public:
  std::string_view view() const { return {storage_.data() + begin_, end_ - begin_}; }
  void consume(std::size_t bytes);
  /// Room for at least `bytes` more; then tell how many came.
  char* room(std::size_t bytes);
  std::size_t room() const { return storage_.size() - end_; }
  void add(std::size_t bytes) { end_ += bytes; }
  void append(std::string_view bytes);
  void release();

 private:
  void resize(std::size_t bytes);

  std::string storage_;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
};

class Connection {
 public:
  /// Owns the socket.
  Connection(int fd, Shared& shared);
  ~Connection();

  int fd() const { return transport_.fd(); }
  /// The event loop that serves it, and to which it returns.
  std::size_t loop() const { return loop_; }
  void assign(std::size_t loop);
  /// For an event stream, which writes to the client itself.
  Transport& transport() { return transport_; }
  /// The client's; only on a secure node.
  const std::string& address() const { return address_; }
  /// Whether the node is secure, and no request of this connection has been authenticated yet.
  bool is_stranger() const { return is_stranger_; }
  /// What a new connection waits for.
  Wait first_wait() const;
  /// Whether shake_hands() comes next, in place of serve().
  bool is_in_handshake() const { return phase_ == Phase::handshake; }
  /// Continues the TLS handshake, which takes too long for the event loop.
  Wait shake_hands();
  /// What it watches, once it is an event stream.
  const std::shared_ptr<const WatchAsked>& watch() const { return watch_; }
  /// There may be something to read. `has_ended`: and the client sends nothing after it.
  void expect_input(bool has_ended);
  bool has_ended() const { return has_ended_; }
  /// Goes as far as it can. `timed_out`: the last wait's deadline has passed.
  Wait serve(Responder& responder, bool timed_out);
  /// Whether it receives a large body, has a large batch to render, or uses a spool. Others would wait meanwhile.
  bool has_slow_work() const;
  /// The kind of thread that it needs, when the event loop cannot serve it.
  ThreadKind needed_thread() const { return needed_thread_.value_or(ThreadKind::worker); }
  /// What it waits for. Put the share into the exchange, and serve() goes on.
  const Need& need() const { return need_; }
  /// A close arrives behind the body, so it cannot be seen while that waits. After this call, one that follows
  /// the body means that the client has given up.
  void suspect_leaving() { may_have_left_ = true; }
  /// Ends that wait with an error, which serve() sends.
  void give_up_need(Responder& responder);
  /// Whether serve() on a worker would move a body to a spool.
  bool should_spool() const {
    return upload_ ? upload_->should_spool() : answer_share_.is_wanted() && may_spool_answer_;
  }

  /// A measure of the work since the last call: the bytes that it has moved, and more for each system call.
  std::size_t take_effort() { return std::exchange(effort_, 0); }

  /// The request that waits for the backend. Once it has its reply, serve() goes on from there.
  Exchange& exchange() { return exchange_; }

 private:
  enum class Phase { opening, handshake, head, body, reply, closing, stream };
  enum class Progress { some, none, more, failed };

  /// Whether take_request() has something to look at.
  bool has_input() const { return phase_ == Phase::head ? !input_.view().empty() : phase_ == Phase::body; }
  void leave_loop();
  std::optional<Wait> detect_tls(bool timed_out);
  void complete(Request& request, std::string_view body);
  bool admit(Responder& responder, Request& request, bool awaits_body);
  bool take_request(Responder& responder);
  bool take_head(Responder& responder);
  bool begin_body(Responder& responder, Head& head);
  bool take_upload(Responder& responder);
  bool has_upload_room(Responder& responder);
  bool respond(Responder& responder, Head& head, std::string_view body);
  void finish(Responder& responder);
  void repeat_request();
  std::string_view connection_header() const;
  void end_request();
  std::size_t output_bytes() const { return output_.size() + (large_body_ ? large_body_->size() : 0); }
  std::size_t received_bytes() const;
  void begin_stream();
  void refuse(Responder& responder, const Refusal& refusal);
  void end_without_body();
  bool input_is_late();
  bool keeps_up();
  Wait time_out(Responder& responder);
  Wait wait_for_input();
  Wait drain();
  void move_to_spool();
  Progress read_spool();
  Progress flush();
  Progress receive();

  Transport transport_;
  Shared& shared_;
  std::size_t loop_ = 0;
  bool counts_for_loop_ = false;
  std::string address_;
  Login login_;
  Caller sender_;  // the user that Exchange::sender stands for
  TerraformClassifier terraform_;
  bool is_stranger_ = false;
  InputBuffer input_;
  std::string output_;
  std::shared_ptr<const std::string> large_body_;  // goes out after it
  std::size_t written_ = 0;                        // of both
  std::unique_ptr<Spool> spooled_answer_;          // goes out after them
  HeadScanner scanner_;
  Phase phase_ = Phase::head;
  std::size_t head_bytes_ = 0;  // once the head is whole
  std::size_t body_bytes_ = 0;
  std::unique_ptr<Upload> upload_;  // has the head and the body, in place of the input
  bool owes_continue_ = false;      // the client holds its body back
  bool may_have_left_ = false;      // see suspect_leaving()
  bool closes_ = false;  // after the answer to the request under way
  bool is_http_1_0_ = false;
  Exchange exchange_;  // its views are into the input, which stays as it is until the reply
  std::optional<ThreadKind> needed_thread_;  // set if the current thread cannot serve the request
  Need need_;
  ByteBudget::Share answer_share_;
  bool may_spool_answer_ = false;
  std::shared_ptr<const WatchAsked> watch_;
  std::size_t effort_ = 0;
  std::size_t drained_ = 0;
  bool drains_ = false;  // closing: what the client still sends is read and dropped first
  bool write_ended_ = false;
  bool output_waits_ = false;
  bool is_readable_ = false;
  bool has_ended_ = false;                           // the client's sending
  std::optional<Clock::time_point> input_deadline_;  // of a handshake, a head, or draining
  Pace input_pace_;                                  // of a body
  Pace output_pace_;                                 // while output waits
};

using ConnectionPtr = std::unique_ptr<Connection>;

}  // namespace dkv::http
