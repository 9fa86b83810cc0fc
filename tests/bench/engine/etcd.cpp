#include "tests/bench/engine/etcd.hpp"

#include <algorithm>
#include <numeric>
#include <random>
#include <vector>

#include "tests/bench/engine/drive.hpp"
#include "tests/bench/engine/grpc_connection.hpp"

namespace dkv::bench {

namespace {

constexpr std::string_view kTxn = "/etcdserverpb.KV/Txn";
constexpr std::size_t kFillConnections = 4;
constexpr std::size_t kFillUnderWay = 4;
constexpr std::size_t kMostInTransaction = 100;  // etcd takes 128
constexpr std::size_t kNumbersBytes = 16;        // at most, beside a put's key and value

/// A field of a protobuf message: bytes, or a message.
void put_field(std::string& out, int number, std::string_view bytes) {
  out.push_back(static_cast<char>(number << 3 | 2));
  std::size_t size = bytes.size();
  for (; size >= 0x80; size >>= 7) out.push_back(static_cast<char>(size | 0x80));
  out.push_back(static_cast<char>(size));
  out.append(bytes);
}

/// Makes messages of etcd's rpc.proto.
class Messages {
 public:
  explicit Messages(const KeySpace& space)
      : space_(space), random_(std::random_device{}()), values_(1, space.value_bytes) {}

  /// Distinct, because etcd refuses a transaction that writes a key twice. Requires that many keys.
  std::vector<std::uint64_t> random_keys(std::size_t count) {
    std::vector<std::uint64_t> numbers;
    while (numbers.size() < count) {
      const std::uint64_t number = random_.below(space_.keys);
      if (std::find(numbers.begin(), numbers.end(), number) == numbers.end()) numbers.push_back(number);
    }
    return numbers;
  }

  /// RangeRequest
  std::string get(std::uint64_t number) const {
    std::string message;
    put_field(message, 1, key(number));
    return message;
  }
  /// PutRequest
  std::string put(std::uint64_t number) {
    std::string message = get(number);
    put_field(message, 2, values_.next());
    return message;
  }
  /// TxnRequest without comparisons. Each `success` is a RequestOp with a request_range or a request_put.
  std::string transaction(const std::vector<std::uint64_t>& numbers, bool gets) {
    std::string message;
    for (const std::uint64_t number : numbers) {
      std::string operation;
      put_field(operation, gets ? 1 : 2, gets ? get(number) : put(number));
      put_field(message, 2, operation);
    }
    return message;
  }

 private:
  static std::string key(std::uint64_t number) {
    std::string key(kKeyBytes, '\0');
    write_key(key.data(), number);
    return key;
  }

  KeySpace space_;
  Random random_;
  Values values_;
};

struct Calls {
  std::string endpoint;
  std::string_view method;
  std::size_t least_bytes = 1;
  std::size_t connections = 1;
  std::size_t under_way = 1;
};

template <class Next>
Result<Outcome> drive_etcd(const Calls& calls, Next next) {
  auto connections = connect<GrpcConnection>(calls.endpoint, calls.connections, calls.endpoint, calls.method,
                                             calls.least_bytes);
  if (!connections) return connections.error();
  return drive(*connections, calls.under_way, next);
}

/// The most keys in one call.
std::uint64_t largest_batch(const KeySpace& space) {
  const std::uint64_t fitting = GrpcConnection::kMostBytes / (kKeyBytes + space.value_bytes + kNumbersBytes);
  return std::min({fitting, std::uint64_t{kMostInTransaction}, space.keys});
}

Result<void> check(const KeySpace& space, std::size_t batch) {
  if (batch <= largest_batch(space)) return {};
  return Error{Errc::too_large, "a call to etcd is limited to 100 distinct keys and 16,000 bytes"};
}

}  // namespace

Result<Outcome> run_etcd(const EtcdLoad& load) {
  if (auto good = check(load.space, load.batch); !good) return good.error();
  Messages messages(load.space);
  const auto end = Clock::now() + std::chrono::duration<double>(load.seconds);
  const std::string_view single = load.gets ? "/etcdserverpb.KV/Range" : "/etcdserverpb.KV/Put";
  const Calls calls{load.endpoint, load.batch > 1 ? kTxn : single,
                    load.gets ? load.batch * (kKeyBytes + load.space.value_bytes) : 1, load.connections,
                    load.in_flight};
  return drive_etcd(calls, [&]() -> Call {
    if (Clock::now() >= end) return {};
    const auto keys = messages.random_keys(load.batch);
    if (load.batch > 1) return {messages.transaction(keys, load.gets), load.batch};
    return {load.gets ? messages.get(keys.front()) : messages.put(keys.front())};
  });
}

Result<Outcome> fill_etcd(const std::string& endpoint, const KeySpace& space) {
  if (auto good = check(space, 1); !good) return good.error();
  Messages messages(space);
  std::uint64_t filled = 0;
  return drive_etcd({endpoint, kTxn, 1, kFillConnections, kFillUnderWay}, [&]() -> Call {
    std::vector<std::uint64_t> keys(std::min(largest_batch(space), space.keys - filled));
    std::iota(keys.begin(), keys.end(), filled);
    filled += keys.size();
    return {messages.transaction(keys, false), keys.size()};
  });
}

}  // namespace dkv::bench
