// The server's side of WebSocket (RFC 6455), for binary messages without extensions. It does no I/O.
//
// No library for that is in both Debian 12 and conda-forge: wslay is only in Debian, and Boost.Beast and
// libwebsockets do the I/O themselves.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace dkv::http {

inline constexpr int kSwitchingProtocols = 101;

/// The Sec-WebSocket-Accept for this Sec-WebSocket-Key. Nothing if the key is malformed.
std::optional<std::string> websocket_accept(std::string_view key);

enum class Opcode : std::uint8_t { continuation = 0, text = 1, binary = 2, close = 8, ping = 9, pong = 10 };

enum class CloseCode : std::uint16_t {
  normal = 1000,
  going_away = 1001,
  protocol_error = 1002,
  not_binary = 1003,
  malformed_message = 1007,
  not_allowed = 1008,
  too_large = 1009,
};

/// What a client's frame has completed.
struct FrameRead {
  enum class Kind : std::uint8_t {
    incomplete,  ///< the frame has not arrived in full
    nothing,     ///< a fragment before the last
    message,
    ping,
    pong,
    close,  ///< the client has closed, or has broken the protocol
  };
  Kind kind = Kind::incomplete;
  std::size_t bytes = 0;               // of the frame
  CloseCode code = CloseCode::normal;  // with which to answer a close
};

/// Reads the frames of one client.
class FrameReader {
 public:
  explicit FrameReader(std::size_t max_message_bytes) : max_message_bytes_(max_message_bytes) {}

  /// Reads the frame with which `input` starts. Appends its part of a message to `payload`.
  FrameRead read(std::string_view input, std::string& payload);
  /// The payload of the last ping.
  std::string_view ping() const { return ping_; }

 private:
  const std::size_t max_message_bytes_;
  std::size_t message_bytes_ = 0;  // of its fragments so far
  bool is_in_message_ = false;
  std::string ping_;
};

/// Appends the head of a frame that is not fragmented. Its payload must follow.
void append_frame_head(std::string& output, Opcode opcode, std::size_t payload_bytes);
void append_close_frame(std::string& output, CloseCode code, std::string_view reason);

}  // namespace dkv::http
