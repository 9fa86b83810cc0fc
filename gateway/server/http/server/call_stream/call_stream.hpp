// One connection after its upgrade to /v1/stream: its input, its open calls and its output, and how it ends.
// It outlives the connection until its calls have finished.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gateway/server/http/server/call_stream/call_reader.hpp"
#include "gateway/server/http/server/call_stream/reply_writer.hpp"
#include "gateway/server/http/server/call_stream/stream_call.hpp"

namespace dkv::http {

class CallStream {
 public:
  /// The references must outlive it, and `held` its detach().
  CallStream(Held& held, Shared& shared, Slice& slice, const ShardNames& names);

  /// Null once the connection has closed.
  Held* held() const { return held_; }
  void detach() { held_ = nullptr; }
  const std::string& address() const { return address_; }
  CallReader& reader() { return reader_; }
  ReplyWriter& writer() { return writer_; }

  /// epoll has reported input. `has_ended`: and the client has closed the connection.
  void expect_input(bool has_ended);
  /// Reads what has arrived, unless earlier calls or replies are in the way. Returns whether it did.
  bool read();
  /// Whether it has calls that may start now.
  bool has_calls() const { return reader_.has_calls() && !writer_.is_full(); }
  /// Whether read() or has_calls() would find something.
  bool has_work() const;
  /// Whether a cancel that the client has sent during a stall may still be unread.
  bool is_behind() const {
    return held_->exchange().may_be_cancelled ||
           (reader_.pongs() < awaited_pong_ && slice_.now() < pong_due_);
  }
  /// Whether nobody awaits the replies any more.
  bool is_given_up() const { return state_ == State::gone || reader_.ending().has_value(); }

  const std::vector<std::unique_ptr<StreamCall>>& calls() const { return calls_; }
  StreamCall& add_call(std::unique_ptr<StreamCall> call);
  std::unique_ptr<StreamCall> remove_call(const StreamCall& call);

  /// Call it before a reply is added. What the socket takes at once needs no budget, which others may fill.
  void send_if_full();
  /// The close frame will follow the replies of the open calls. The first code stays.
  void close_after_replies(CloseCode code);
  /// The next flush() ends it, without the unsent replies and without a close frame.
  void disconnect() { state_ = State::gone; }
  /// Sends what it can, and says what the connection waits for. Wait::For::nothing: close it.
  Wait flush();
  /// That wait's deadline has passed. Call flush() next.
  void time_out();

  bool is_touched = false;  // of CallStreams: it must be flushed in this turn

 private:
  enum class State : std::uint8_t {
    open,
    finishing,  ///< it closes once it has no open calls
    closing,    ///< the close frame is on its way
    lingering,  ///< it drops input until the client closes, because a reset could discard the last replies
    gone,
  };

  Transport& transport() const { return held_->connection->transport(); }
  void ping();
  void note_backpressure();

  Held* held_;
  const Shared& shared_;
  Slice& slice_;
  const std::string address_;
  CallReader reader_;
  ReplyWriter writer_;
  std::vector<std::unique_ptr<StreamCall>> calls_;
  State state_ = State::open;
  CloseCode close_code_ = CloseCode::normal;
  Clock::time_point lingers_until_;
  std::optional<Clock::time_point> full_since_;  // the writer
  std::uint64_t awaited_pong_ = 0;               // its number
  Clock::time_point pong_due_;
  bool is_readable_ = true;
};

}  // namespace dkv::http
