// The messages of GET /v1/stream: rpc requests for operations, each with a deadline and an idempotency key.
// "The stream" in README.md specifies them, and stream_vectors.json has test vectors.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "messages/rpc.hpp"

namespace dkv::stream {

/// Of a message to the node.
inline constexpr std::size_t kMaxSentBytes = std::size_t{64} << 10;
/// Of one stream.
inline constexpr std::size_t kMaxOpenCalls = 4096;
/// Of a message: enough for all open calls, and for all that fit into it.
inline constexpr std::size_t kMaxCancels = 2 * kMaxOpenCalls;
// A call beyond these limits must use HTTP. They bound what one call costs the event loop.
inline constexpr std::size_t kMaxCallBytes = std::size_t{16} << 10;
inline constexpr std::size_t kMaxCallOperations = 256;  // with those for content types
inline constexpr std::size_t kMaxReadBytes = std::size_t{64} << 10;

/// Its views point into the bytes that it was decoded from.
struct Call {
  std::uint64_t deadline_ms = 0;     // on the stream's clock; 0: none
  std::string_view idempotency_key;  // empty: none
  rpc::Request request;
};

/// The size of the msgpack value with which `bytes` start, or 0 if they do not start with a whole one.
std::size_t value_bytes(std::string_view bytes);
/// The request id of a cancel. Nothing for any other value.
std::optional<std::uint64_t> decode_cancel(std::string_view value);
/// Overwrites `call`, and reuses its memory. Errors: too_large, bad_request. The request's id is then 0
/// unless it could be read.
Result<void> decode_call(std::string_view value, Call& call);

/// What a message to the client starts with.
void append_stamp(std::string& message, std::uint64_t time_ms, std::uint64_t topology_version);
void append_reply(std::string& message, const rpc::Reply& reply);

/// The error that sends a call to HTTP. `why` completes "the call ...".
Error needs_http(std::string_view why);

}  // namespace dkv::stream
