#include "tests/bench/engine/grpc_connection.hpp"

#include <poll.h>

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
constexpr std::uint32_t kInitialWindowSize = 4;  // a setting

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

std::string headers_of(std::string_view authority, std::string_view method) {
  using namespace std::string_view_literals;
  std::string headers = "\x83\x86";                       // :method POST, :scheme http
  put_header(headers, "\x04"sv, method);                  // :path
  put_header(headers, "\x01"sv, authority);               // :authority
  put_header(headers, "\x0f\x10"sv, "application/grpc");  // content-type
  put_header(headers, "\x00\x02te"sv, "trailers");
  return headers;
}

}  // namespace

GrpcConnection::GrpcConnection(int socket, std::string_view authority, std::string_view method,
                               std::size_t least_bytes, Continuation continuation)
    : stream_(socket),
      least_bytes_(least_bytes),
      continuation_(std::move(continuation)),
      authority_(authority),
      headers_(headers_of(authority, method)) {
  stream_.unsent = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  std::string settings;
  put_big_endian(settings, kInitialWindowSize, 2);
  put_big_endian(settings, kGivenRoom, 4);
  put_frame(kSettings, 0, 0, settings);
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
  const std::uint32_t stream = put_headers(headers_);
  write(stream, message, true);
  calls_[stream] = std::move(call);
}

std::uint32_t GrpcConnection::put_headers(std::string_view headers) {
  put_frame(kHeaders, kEndHeaders, next_stream_, headers);
  return std::exchange(next_stream_, next_stream_ + 2);
}

std::uint32_t GrpcConnection::open(std::string_view method) {
  return inboxes_.try_emplace(put_headers(headers_of(authority_, method))).first->first;
}

void GrpcConnection::write(std::uint32_t stream, std::string_view message, bool is_last) {
  DKV_ASSERT(message.size() <= kMostBytes);
  std::string body(1, '\0');  // not compressed
  put_big_endian(body, static_cast<std::uint32_t>(message.size()), 4);
  body.append(message);
  put_frame(kData, is_last ? kEndStream : 0, stream, body);
  room_ -= static_cast<std::int64_t>(body.size());
}

Result<std::string> GrpcConnection::read(std::uint32_t stream) {
  for (Inbox& inbox = inboxes_.at(stream);;) {
    if (inbox.bytes.size() >= kMessageHeaderBytes) {
      const std::size_t size = big_endian(std::string_view(inbox.bytes).substr(1, 4));
      if (inbox.bytes.size() >= kMessageHeaderBytes + size) {
        std::string message = inbox.bytes.substr(kMessageHeaderBytes, size);
        inbox.bytes.erase(0, kMessageHeaderBytes + size);
        return message;
      }
    }
    if (inbox.has_ended) return Error{Errc::unavailable, "the server refused a call"};
    if (auto good = exchange(); !good) return good.error();
  }
}

Result<std::string> GrpcConnection::ask(std::string_view method, std::string_view message) {
  const std::uint32_t stream = open(method);
  write(stream, message, true);
  auto answer = read(stream);
  inboxes_.erase(stream);
  return answer;
}

/// Sends, and waits until something has come.
Result<void> GrpcConnection::exchange() {
  constexpr int kSilenceMs = 60'000;
  if (auto good = flush(); !good) return good;
  pollfd polled{socket(), static_cast<short>(has_unsent() ? POLLIN | POLLOUT : POLLIN), 0};
  if (::poll(&polled, 1, kSilenceMs) == 0)
    return Error{Errc::unavailable, "no reply from the server for a minute"};
  static thread_local Outcome unused;
  return receive(unused);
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
      if (const auto call = calls_.find(frame.stream); call != calls_.end()) {
        call->second.received += frame.body.size();
        if (continuation_) call->second.answer.append(frame.body);
      } else if (inboxes_.contains(frame.stream)) {
        inboxes_[frame.stream].bytes.append(frame.body);
      }
      return {};
    case kHeaders:
      break;
    default:
      return {};
  }
  if ((frame.flags & kEndStream) == 0) return {};
  if (inboxes_.contains(frame.stream)) inboxes_[frame.stream].has_ended = true;
  const auto ended = calls_.extract(frame.stream);
  if (ended.empty()) return {};
  const Call& call = ended.mapped();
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
