// A client's end of one gRPC connection without TLS: as much of HTTP/2 (RFC 9113) as many unary calls of one
// method need, or blocking calls and streams of any method. Headers are sent as literals (RFC 7541) and never
// decoded: a call that failed has no message in its answer.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "tests/bench/engine/outcome.hpp"
#include "tests/bench/engine/stream.hpp"

namespace dkv::bench {

class GrpcConnection {
 public:
  /// The longest message that call() takes.
  static constexpr std::size_t kMostBytes = 16'000;

  /// Returns the message that continues a call after this answer, or nothing if its work is done.
  using Continuation = std::function<std::string(std::string_view answer)>;

  /// Takes a connected socket. An answer counts from `least_bytes` of its message on.
  GrpcConnection(int socket, std::string_view authority, std::string_view method, std::size_t least_bytes,
                 Continuation continuation);

  int socket() const { return stream_.socket(); }
  std::size_t under_way() const { return calls_.size(); }
  std::uint64_t finished() const { return finished_; }
  bool has_unsent() const { return !stream_.unsent.empty(); }
  /// Whether the server takes another message now.
  bool has_room() const { return room_ >= static_cast<std::int64_t>(kMessageHeaderBytes + kMostBytes); }

  /// Begins a call, which flush() sends. `operations` is how many it counts for.
  void call(std::string_view message, std::size_t operations);
  /// Sends what the socket takes now.
  Result<void> flush() { return stream_.flush(); }
  /// Reads what has come, and adds calls that have ended to the outcome.
  Result<void> receive(Outcome& outcome);

  /// Begins a call of any method, for write() and read(), and returns its stream.
  std::uint32_t open(std::string_view method);
  /// The message leaves with the next read(). The caller keeps less than 32 KiB of a stream unanswered.
  void write(std::uint32_t stream, std::string_view message, bool is_last);
  /// Waits for the stream's next message. Errors: the call failed, or the server was silent for a minute.
  Result<std::string> read(std::uint32_t stream);
  /// A unary call.
  Result<std::string> ask(std::string_view method, std::string_view message);

 private:
  static constexpr std::size_t kMessageHeaderBytes = 5;

  struct Call {
    Clock::time_point start;
    std::size_t operations = 0;
    std::size_t received = 0;
    std::string answer{};  // kept only for a continuation
  };
  struct Frame {
    std::uint8_t type = 0;
    std::uint8_t flags = 0;
    std::uint32_t stream = 0;
    std::string_view body;
  };

  void put_frame(std::uint8_t type, std::uint8_t flags, std::uint32_t stream, std::string_view body);
  std::uint32_t put_headers(std::string_view headers);
  void send(std::string_view message, Call call);
  Result<void> exchange();
  void give_room(std::uint32_t bytes);
  Result<void> take(const Frame& frame, Clock::time_point now, Outcome& outcome);

  Stream stream_;
  std::size_t least_bytes_;
  Continuation continuation_;  // optional
  std::uint64_t finished_ = 0;
  std::string authority_;
  std::string headers_;  // of call()
  struct Inbox {
    std::string bytes;
    bool has_ended = false;
  };
  std::unordered_map<std::uint32_t, Inbox> inboxes_;  // of the streams from open()
  std::unordered_map<std::uint32_t, Call> calls_;
  std::uint32_t next_stream_ = 1;
  std::int64_t room_ = 65'535;    // that the server has left for messages
  std::uint32_t unreturned_ = 0;  // bytes of answers, for which the server has not got room back
};

}  // namespace dkv::bench
