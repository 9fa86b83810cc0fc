#include "tests/bench/engine/redis.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <deque>
#include <random>
#include <vector>

#include "tests/bench/engine/drive.hpp"
#include "tests/bench/engine/fixed_rate.hpp"
#include "tests/bench/engine/stream.hpp"

namespace dkv::bench {

namespace {

constexpr std::string_view kEnd = "\r\n";

constexpr std::size_t kRedisFillBatch = 1000;
constexpr std::size_t kRedisFillInFlight = 16;

/// The header of an array ('*') or a string ('$') in RESP (redis.io/docs/reference/protocol-spec).
void put_length(std::string& out, char type, std::size_t length) {
  std::array<char, 24> header{type};
  char* end = std::to_chars(header.data() + 1, header.data() + header.size() - kEnd.size(), length).ptr;
  end += kEnd.copy(end, kEnd.size());
  out.append(header.data(), static_cast<std::size_t>(end - header.data()));
}

void put_argument(std::string& out, std::string_view bytes) {
  put_length(out, '$', bytes.size());
  out.append(bytes).append(kEnd);
}

/// A GET or SET for each operation, or with `multi` one MGET or MSET for all of them. MSET has no TTL.
std::string commands(std::span<const Operation> operations, bool multi) {
  constexpr std::size_t kFramingBytes = 32;
  std::string bytes;
  if (operations.empty()) return bytes;
  bytes.reserve(operations.size() * (kFramingBytes + kKeyBytes + operations.front().value.size()));
  for (const Operation& operation : operations) {
    const bool gets = operation.code == OpCode::get;
    const bool expires = operation.ttl.kind == Ttl::Kind::limited;
    if (!multi) {
      bytes += gets ? "*2\r\n$3\r\nGET\r\n" : expires ? "*5\r\n$3\r\nSET\r\n" : "*3\r\n$3\r\nSET\r\n";
    } else if (bytes.empty()) {
      put_length(bytes, '*', 1 + operations.size() * (gets ? 1 : 2));
      put_argument(bytes, gets ? "MGET" : "MSET");
    }
    put_argument(bytes, operation.key);
    if (!gets) put_argument(bytes, operation.value);
    if (!expires) continue;
    put_argument(bytes, "PX");
    put_argument(bytes, std::to_string(operation.ttl.ms));
  }
  return bytes;
}

/// The command that follows a batch with a write; empty if there is none. It has no timeout.
std::string wait_command(const RedisLoad& load) {
  std::vector<std::string> words;
  if (load.wait != 0) words = {"WAIT", std::to_string(load.wait), "0"};
  if (load.waitaof != 0) words = {"WAITAOF", "1", std::to_string(load.waitaof), "0"};
  std::string bytes;
  if (!words.empty()) put_length(bytes, '*', words.size());
  for (const std::string& word : words) put_argument(bytes, word);
  return bytes;
}

bool has_write(std::span<const Operation> operations) {
  return std::ranges::any_of(operations, [](const Operation& one) { return one.code != OpCode::get; });
}

/// One connection. A call is a batch, and calls are answered in order.
class RedisConnection {
 public:
  RedisConnection(int socket, const RedisLoad& load)
      : stream_(socket),
        value_bytes_(load.space.value_bytes),
        is_mset_(load.multi && load.mix == Mix::puts),
        wait_(wait_command(load)),
        wait_answers_(load.waitaof != 0 ? 2 : 1) {}

  int socket() const { return stream_.socket(); }
  std::size_t under_way() const { return calls_.size(); }
  bool has_unsent() const { return !stream_.unsent.empty(); }
  bool has_room() const { return true; }
  void call(std::string_view message, std::size_t operations, Clock::time_point start = Clock::now()) {
    stream_.unsent += message;
    const bool waits = !wait_.empty() && message.ends_with(wait_);
    calls_.push_back({start, operations, (is_mset_ ? 1 : operations) + (waits ? wait_answers_ : 0)});
  }
  Result<void> flush() { return stream_.flush(); }

  Result<void> receive(Outcome& outcome) {
    if (auto good = stream_.read(); !good) return good;
    const auto now = Clock::now();
    std::string_view left = stream_.received;
    for (;;) {
      const auto size = answer_size(left);
      if (!size) return size.error();
      if (*size == 0) break;
      const bool starts_array = left.front() == '*';
      left.remove_prefix(*size);
      if (starts_array) continue;  // the values of MGET or WAITAOF follow
      Call& call = calls_.front();
      if (--call.unanswered > 0) continue;
      outcome.add(call.operations, now - call.start);
      calls_.pop_front();
    }
    stream_.received.erase(0, stream_.received.size() - left.size());
    return {};
  }

 private:
  struct Call {
    Clock::time_point start;
    std::size_t operations = 0;
    std::size_t unanswered = 0;
  };

  /// The size of the first value, status, count or array header; 0 if it is incomplete.
  Result<std::size_t> answer_size(std::string_view bytes) const {
    const std::size_t line = bytes.find(kEnd);
    if (line == std::string_view::npos) return std::size_t{0};
    const bool is_value = bytes[0] == '$';
    std::size_t size = 0;
    const bool has_value =
        is_value && std::from_chars(bytes.data() + 1, bytes.data() + line, size).ec == std::errc();
    const bool is_expected = is_value ? has_value && is_value_length(size, value_bytes_)
                                      : bytes[0] == '+' || bytes[0] == '*' || bytes[0] == ':';
    if (calls_.empty() || !is_expected)
      return Error{Errc::corrupt, "unexpected reply: " + std::string(bytes.substr(0, line))};
    const std::size_t whole = line + kEnd.size() + (is_value ? size + kEnd.size() : 0);
    return bytes.size() < whole ? std::size_t{0} : whole;
  }

  Stream stream_;
  std::size_t value_bytes_;
  bool is_mset_;
  std::string wait_;
  std::size_t wait_answers_;  // counts in its reply
  std::deque<Call> calls_;
};

Result<std::vector<RedisConnection>> connect_to_primaries(const RedisLoad& load) {
  std::vector<RedisConnection> connections;
  for (std::size_t i = 0; i < load.connections; ++i) {
    const std::size_t primary = i % (1 + load.other_primaries.size());
    const auto socket = connect_to(primary == 0 ? load.endpoint : load.other_primaries[primary - 1]);
    if (!socket) return socket.error();
    connections.emplace_back(*socket, load);
  }
  return connections;
}

/// Sends the batches of `next()` until it returns an empty one.
template <class Next>
Result<Outcome> drive_redis(const RedisLoad& load, Next next) {
  auto connections = connect_to_primaries(load);
  if (!connections) return connections.error();
  const std::string wait = wait_command(load);
  const auto next_call = [&]() -> Call {
    const std::span<const Operation> operations = next();
    Call call{commands(operations, load.multi), operations.size()};
    if (!wait.empty() && has_write(operations)) call.message += wait;
    return call;
  };
  // With no write after them, the last WAITAOFs would take up to a second.
  return drive(*connections, load.in_flight, next_call, load.waitaof == 0);
}

Result<Outcome> run_redis_at_rate(const RedisLoad& load, Feed& feed) {
  auto connections = connect_to_primaries(load);
  if (!connections) return connections.error();
  Poller poller;
  for (std::size_t i = 0; i < connections->size(); ++i) {
    if (auto good = poller.watch((*connections)[i].socket(), i); !good) return good.error();
  }
  Outcome outcome;
  const Meter meter;
  const auto send = [&](std::size_t i, Clock::time_point due) {
    RedisConnection& connection = (*connections)[i];
    connection.call(commands(feed.random(), load.multi), load.batch, due);
    Result<void> good;
    while (good && connection.has_unsent()) good = connection.flush();
    return good;
  };
  const auto done = call_at_rate(
      poller, connections->size(), load.rate,
      [&](std::size_t i) { return (*connections)[i].under_way() == 0; }, send,
      [&](std::size_t i) { return (*connections)[i].receive(outcome); });
  if (!done) return done.error();
  meter.finish(outcome);
  return outcome;
}

}  // namespace

Result<Outcome> run_redis(const RedisLoad& load) {
  KeySpace share = load.space;
  share.keys = std::max<std::uint64_t>(1, share.keys / (1 + load.other_primaries.size()));
  Feed feed(share, load.mix, load.batch, std::random_device{}());
  if (load.rate != 0) return run_redis_at_rate(load, feed);
  const auto end = Clock::now() + std::chrono::duration<double>(load.seconds);
  return drive_redis(load, [&] { return Clock::now() < end ? feed.random() : std::span<const Operation>{}; });
}

Result<Outcome> fill_redis(const std::string& endpoint, const KeySpace& space) {
  Feed feed(space, Mix::puts, kRedisFillBatch, 1);
  const RedisLoad load{.endpoint = endpoint,
                       .space = space,
                       .multi = !space.sessions,
                       .connections = 1,
                       .in_flight = kRedisFillInFlight};
  return drive_redis(load, [&] { return feed.in_order(); });
}

}  // namespace dkv::bench
