#include "tests/bench/engine/grpc_connection.hpp"

namespace dkv::bench {

namespace {

enum FrameType : std::uint8_t {
  kData = 0,
  kHeaders = 1,
  kResetStream = 3,
  kSettings = 4,
  kPing = 6,
  kGoAway = 7,
  kWindowUpdate = 8
};
constexpr std::uint8_t kAck = 1;
constexpr std::uint8_t kEndStream = 1;
constexpr std::uint8_t kEndHeaders = 4;

constexpr std::size_t kFrameHeaderBytes = 9;
constexpr std::uint32_t kGivenRoom = 1 << 30;
constexpr std::uint32_t kReturnedTogether = 1 << 20;

void put_big_endian(std::string& out, std::uint32_t value, int bytes) {
  for (int at = bytes - 1; at >= 0; --at) out.push_back(static_cast<char>(value >> (8 * at)));
}

std::uint32_t big_endian(std::string_view bytes) {
  std::uint32_t value = 0;
  for (const char byte : bytes) value = value << 8 | static_cast<unsigned char>(byte);
  return value;
}

/// A field of a header block: `name` is how it begins, up to the value's length.
void put_header(std::string& out, std::string_view name, std::string_view value) {
  out.append(name).push_back(static_cast<char>(value.size()));
  out.append(value);
}

}  // namespace

GrpcConnection::GrpcConnection(int socket, std::string_view authority, std::string_view method,
                               std::size_t least_bytes, Continuation continuation)
    : stream_(socket), least_bytes_(least_bytes), continuation_(std::move(continuation)) {
  using namespace std::string_view_literals;
  headers_ = "\x83\x86";                                   // :method POST, :scheme http
  put_header(headers_, "\x04"sv, method);                  // :path
  put_header(headers_, "\x01"sv, authority);               // :authority
  put_header(headers_, "\x0f\x10"sv, "application/grpc");  // content-type
  put_header(headers_, "\x00\x02te"sv, "trailers");
  stream_.unsent = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  put_frame(kSettings, 0, 0, {});
  give_room(kGivenRoom);
}

void GrpcConnection::put_frame(std::uint8_t type, std::uint8_t flags, std::uint32_t stream,
                               std::string_view body) {
  put_big_endian(stream_.unsent, static_cast<std::uint32_t>(body.size()), 3);
  stream_.unsent.push_back(static_cast<char>(type));
  stream_.unsent.push_back(static_cast<char>(flags));
  put_big_endian(stream_.unsent, stream, 4);
  stream_.unsent.append(body);
}

void GrpcConnection::give_room(std::uint32_t bytes) {
  std::string body;
  put_big_endian(body, bytes, 4);
  put_frame(kWindowUpdate, 0, 0, body);
}

void GrpcConnection::call(std::string_view message, std::size_t operations) {
  send(message, {Clock::now(), operations});
}

void GrpcConnection::send(std::string_view message, Call call) {
  DKV_ASSERT(message.size() <= kMostBytes);
  put_frame(kHeaders, kEndHeaders, next_stream_, headers_);
  std::string body(1, '\0');  // not compressed
  put_big_endian(body, static_cast<std::uint32_t>(message.size()), 4);
  body.append(message);
  put_frame(kData, kEndStream, next_stream_, body);
  room_ -= static_cast<std::int64_t>(body.size());
  calls_[next_stream_] = std::move(call);
  next_stream_ += 2;
}

Result<void> GrpcConnection::receive(Outcome& outcome) {
  if (auto good = stream_.read(); !good) return good;
  const auto now = Clock::now();
  std::string_view left = stream_.received;
  while (left.size() >= kFrameHeaderBytes) {
    const std::size_t size = kFrameHeaderBytes + big_endian(left.substr(0, 3));
    if (left.size() < size) break;
    const Frame frame{static_cast<std::uint8_t>(left[3]), static_cast<std::uint8_t>(left[4]),
                      big_endian(left.substr(5, 4)),
                      left.substr(kFrameHeaderBytes, size - kFrameHeaderBytes)};
    if (auto good = take(frame, now, outcome); !good) return good;
    left.remove_prefix(size);
  }
  stream_.received.erase(0, stream_.received.size() - left.size());
  return {};
}

Result<void> GrpcConnection::take(const Frame& frame, Clock::time_point now, Outcome& outcome) {
  switch (frame.type) {
    case kSettings:
      if ((frame.flags & kAck) == 0) put_frame(kSettings, kAck, 0, {});
      return {};
    case kPing:
      if ((frame.flags & kAck) == 0) put_frame(kPing, kAck, 0, frame.body);
      return {};
    case kWindowUpdate:
      if (frame.stream == 0) room_ += big_endian(frame.body);
      return {};
    case kGoAway:
    case kResetStream:
      return Error{Errc::unavailable, "the server aborted a call"};
    case kData:
      unreturned_ += static_cast<std::uint32_t>(frame.body.size());
      if (unreturned_ >= kReturnedTogether) give_room(std::exchange(unreturned_, 0));
      calls_[frame.stream].received += frame.body.size();
      if (continuation_) calls_[frame.stream].answer.append(frame.body);
      return {};
    case kHeaders:
      break;
    default:
      return {};
  }
  if ((frame.flags & kEndStream) == 0) return {};
  const Call call = std::move(calls_[frame.stream]);
  calls_.erase(frame.stream);
  if (call.received < kMessageHeaderBytes + least_bytes_)
    return Error{Errc::unavailable, "the server refused a call, or a key is missing"};
  if (continuation_) {
    const std::string next = continuation_(std::string_view(call.answer).substr(kMessageHeaderBytes));
    if (!next.empty()) {
      send(next, {call.start, call.operations});
      return {};
    }
  }
  ++finished_;
  outcome.add(call.operations, now - call.start);
  return {};
}

}  // namespace dkv::bench
