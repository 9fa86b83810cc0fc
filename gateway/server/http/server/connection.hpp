// One client connection as a state machine. Its RequestReader finds requests, a Responder answers them, and
// its AnswerWriter sends the answers. One request is under way at a time, so answers keep their order.
//
// When it cannot go on, it says what it waits for, and holds no thread. Every wait has a deadline.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/server/http/kv/watch.hpp"
#include "gateway/server/http/routes.hpp"
#include "gateway/server/http/server/answer_writer.hpp"
#include "gateway/server/http/server/exchange.hpp"
#include "gateway/server/http/server/peer.hpp"
#include "gateway/server/http/server/request_reader.hpp"
#include "gateway/server/http/server/shared.hpp"

namespace dkv::http {

class Responder;

/// What a connection waits for.
struct Wait {
  enum class For {
    nothing,  ///< it is finished: close it
    input,
    output,
    batch,   ///< for its answer to be sent with others: see Connection::answer()
    turn,    ///< others have been kept waiting
    thread,  ///< see Connection::needed_thread()
    room,    ///< see Connection::need()
    reply,   ///< the backend's, to the exchange
    events,  ///< it is a stream from now on: see streams.hpp
    calls,   ///< it is a WebSocket from now on: see call_stream/call_streams.hpp
  };
  For what = For::nothing;
  Clock::time_point deadline;  // unless it is idle
  bool idle = false;           // between requests: may be closed at any time without loss
};

class Connection {
 public:
  /// Owns the socket.
  Connection(int fd, Shared& shared);
  ~Connection();

  int fd() const { return transport_.fd(); }
  /// The event loop that serves it, and to which it returns.
  std::size_t loop() const { return loop_.value_or(0); }
  void assign(std::size_t loop);
  /// For a stream of either kind, which writes to the client itself.
  Transport& transport() { return transport_; }
  /// The client's.
  const std::string& address() const { return peer_.address(); }
  /// Whether the node is secure, and no request of this connection has been authenticated yet.
  bool is_stranger() const { return peer_.is_stranger(); }
  ConnectionSlot& slot() { return peer_.slot(); }
  /// What a new connection waits for.
  Wait first_wait() const;
  /// Whether shake_hands() comes next, in place of serve().
  bool is_in_handshake() const { return state_ == State::handshake; }
  /// Continues the TLS handshake, which takes too long for the event loop.
  Wait shake_hands();
  /// What it watches, once it is an event stream.
  const std::shared_ptr<const WatchAsked>& watch() const { return watch_; }
  /// For a stream of calls: what has arrived behind the upgrade, and its caller as it is now.
  std::string take_input();
  Result<Caller> authenticate_again() { return peer_.authenticate_again(); }
  /// There may be something to read. `has_ended`: and the client sends nothing after it.
  void expect_input(bool has_ended) { reader_.expect_input(has_ended); }
  bool has_ended() const { return reader_.has_ended(); }
  /// Whether serve() would begin by reading a new request without TLS. Then the caller may read instead.
  bool reads_next() const {
    return state_ == State::head && reader_.is_readable() && reader_.input().empty() && !transport_.is_tls();
  }
  void add_input(std::string_view bytes) { reader_.add_input(bytes, effort_); }
  /// Goes as far as it can. `timed_out`: the last wait's deadline has passed. `may_batch`: if all that is left
  /// is to send a small answer without TLS, it waits for a batch.
  Wait serve(Responder& responder, bool timed_out, bool may_batch = false);
  /// During that wait, the caller may send the start of this, and report it. serve() sends the rest.
  std::string_view answer() { return writer_.text(); }
  void note_sent(std::size_t bytes) { writer_.skip(bytes, effort_); }
  /// Whether it receives a large body, has a large batch to render, or uses a spool. Others would wait
  /// meanwhile.
  bool has_slow_work() const;
  /// The kind of thread that it needs, when the event loop cannot serve it.
  ThreadKind needed_thread() const { return needed_thread_.value_or(ThreadKind::worker); }
  /// What it waits for. After take_turn() or give_up_need(), serve() goes on.
  const Need& need() const { return need_; }
  void take_turn(RoomQueue::Turn& turn);
  /// Ends that wait with an error, which serve() sends.
  void give_up_need(Responder& responder);
  /// Of its upload or its large answer, if it has one.
  BodySpace* body_space() const { return reader_.upload() ? &reader_.upload()->space() : writer_.space(); }
  /// Whether serve() on a worker would move that to a spool.
  bool should_spool() const {
    return reader_.upload() ? reader_.upload()->should_spool() : writer_.should_spool();
  }
  /// Whether its request must end, because another sender has got its memory or its spool.
  bool must_give_way() const { return body_space() != nullptr && body_space()->is_revoked(); }

  /// A measure of the work since the last call: the bytes that it has moved, and more for each system call.
  std::size_t take_effort() { return std::exchange(effort_, 0); }

  /// The request that waits for the backend. Once it has its reply, serve() goes on from there.
  Exchange& exchange() { return exchange_; }

 private:
  /// In each state, the writer may still have earlier answers to send.
  enum class State : std::uint8_t {
    opening,    ///< on a secure node, until the first byte shows whether the client speaks TLS
    handshake,  ///< of TLS
    head,       ///< between requests, or within a head
    body,       ///< the head is whole
    reply,      ///< the backend has the request
    upgraded,   ///< the last answer is a 101
    stream,     ///< the last answer is an event stream
    closing,    ///< it closes after the last answer
    lingering,  ///< it drains after the last answer
    draining,   ///< it drops input until the client closes
  };
  /// What follows the answer to the present request.
  enum class Persistence : std::uint8_t { keep, keep_http_1_0, close };

  /// Whether take_request() has something to look at.
  bool has_input() const { return state_ == State::head ? !reader_.input().empty() : state_ == State::body; }
  bool has_only_answer_left() const {
    return state_ == State::head && !reader_.is_readable() && reader_.input().empty() &&
           writer_.is_all_in_text() && !transport_.is_tls();
  }
  void leave_loop();
  std::optional<Wait> detect_tls(bool timed_out);
  bool yield_space(Responder& responder);
  inline Wait advance(Responder& responder);
  Wait wait_for_output(AnswerWriter::Flushed flushed) const;
  Wait wait_for_input();

  bool take_request(Responder& responder);
  bool take_head(Responder& responder);
  bool begin_body(Responder& responder, Head& head);
  bool take_body(Responder& responder);
  bool take_upload(Responder& responder, Upload& upload);
  bool has_upload_room(Responder& responder, Upload& upload);
  inline bool admit(Responder& responder, Request& request, bool awaits_body);
  inline bool respond(Responder& responder, Head& head);
  inline void finish(Responder& responder);
  inline std::string_view connection_header() const;

  void repeat_request();
  void end_request();
  void release_reservations();
  void begin_closing();
  void begin_stream();
  void upgrade();
  void refuse(Responder& responder, const Refusal& refusal);
  void refuse_at(Responder& responder, const Gate& gate);
  void end_without_body();
  bool is_input_late();
  bool keeps_up();
  Wait time_out(Responder& responder);
  Wait drain();

  State state_ = State::head;
  Persistence persistence_ = Persistence::keep;
  Transport transport_;
  Shared& shared_;
  std::optional<std::size_t> loop_;  // none for an event stream
  Peer peer_;
  RequestReader reader_;
  AnswerWriter writer_;
  Exchange exchange_;                          // its views are into the reader's input
  std::optional<Clock::time_point> deadline_;  // of a handshake, a head, or draining
  std::optional<ThreadKind> needed_thread_;    // set if the current thread cannot serve the request
  Need need_;
  std::shared_ptr<const WatchAsked> watch_;
  std::size_t effort_ = 0;
};

using ConnectionPtr = std::unique_ptr<Connection>;

}  // namespace dkv::http
