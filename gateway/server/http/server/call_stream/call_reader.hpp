// The input of one stream: finds the calls, cancels and pings in its bytes. It does no I/O.
//
// It looks at all input before it hands out a call. So a call never starts if its cancel, a close or a
// malformed message has arrived with it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/server/http/protocol/websocket.hpp"
#include "messages/stream.hpp"

namespace dkv::http {

class CallReader {
 public:
  /// Takes the next bytes of the connection, and appends a pong to `pongs` for each ping.
  void add(std::string_view bytes, std::string& pongs);
  /// Drops the calls that were not handed out, and all later input. The first code stays.
  void end(CloseCode code);
  /// Set once the client has closed the stream or broken its protocol.
  std::optional<CloseCode> ending() const { return ending_; }
  /// How many the client has sent.
  std::uint64_t pongs() const { return pongs_; }
  std::uint64_t messages() const { return messages_; }
  /// What has arrived of the next message.
  std::size_t unfinished_bytes() const { return payload_.size() - message_start_ + partial_frame_.size(); }
  std::size_t buffer_bytes() const { return payload_.capacity() + partial_frame_.capacity(); }

  bool has_calls() const { return next_ < calls_.size(); }
  /// The bytes of the next call, which are valid until the next change. Requires has_calls().
  std::string_view next_call();
  /// Whether a cancel has followed the call that next_call() has returned last.
  bool is_cancelled(std::uint64_t request_id) { return !cancels_.empty() && has_cancel({request_id, next_}); }

  /// These two concern the calls that were handed out before the last clear().
  std::size_t cancel_count() const { return cancels_.size(); }
  bool cancels(std::uint64_t request_id) { return has_cancel({request_id, 0}); }

  /// Forgets the calls and cancels. Requires !has_calls().
  void clear();
  /// Like end(), and frees the buffers.
  void drop(CloseCode code);
  /// Shrinks the buffers of more than `kept_bytes` that are less than half full.
  void trim(std::size_t kept_bytes);

 private:
  struct Span {
    std::uint32_t start = 0;
    std::uint32_t bytes = 0;
  };
  struct Cancel {
    std::uint64_t request_id = 0;
    std::size_t calls_before = 0;
    auto operator<=>(const Cancel&) const = default;
  };

  /// Whether there is one with that id, after at least so many calls.
  bool has_cancel(const Cancel& earliest);
  /// Returns the bytes of the whole frames in `input`.
  std::size_t read_frames(std::string_view input, std::string& pongs);
  void split_message();

  std::string partial_frame_;
  FrameReader frames_{stream::kMaxSentBytes};
  std::string payload_;            // whole messages, and the start of one more
  std::size_t message_start_ = 0;  // of that one
  std::vector<Span> calls_;        // in payload_
  std::size_t next_ = 0;
  std::vector<Cancel> cancels_;  // not hashed, because the client could choose ids that collide
  bool are_cancels_sorted_ = true;
  std::uint64_t pongs_ = 0;
  std::uint64_t messages_ = 0;
  std::optional<CloseCode> ending_;
};

}  // namespace dkv::http
