#include "tests/bench/engine/etcd.hpp"

#include <algorithm>
#include <numeric>
#include <random>
#include <vector>

#include "tests/bench/engine/drive.hpp"
#include "tests/bench/engine/grpc_connection.hpp"
#include "tests/bench/engine/protobuf.hpp"

namespace dkv::bench {

namespace {

constexpr std::string_view kTxn = "/etcdserverpb.KV/Txn";
constexpr std::size_t kFillConnections = 4;
constexpr std::size_t kFillUnderWay = 4;
constexpr std::size_t kMostInTransaction = 100;  // etcd takes 128
constexpr std::size_t kNumbersBytes = 16;        // at most, beside a put's key and value

struct Account {
  std::string_view key;
  std::uint64_t revision = 0;
  std::int64_t balance = 0;
};

/// The records in the RangeResponses of a TxnResponse.
std::vector<Account> accounts_in(std::string_view answer) {
  std::vector<Account> accounts;
  while (!answer.empty()) {
    const std::string_view record = field_of(field_of(take_field(answer, 3), 1), 2);
    if (record.empty()) continue;
    accounts.push_back(
        {field_of(record, 1), integer_of(record, 3), std::stoll(std::string(field_of(record, 5)))});
  }
  return accounts;
}

/// Adds a serializable RangeRequest to a TxnRequest's `success` (2) or `failure` (3).
void add_read(std::string& transaction, int branch, std::string_view key) {
  std::string range;
  put_field(range, 1, key);
  put_field(range, 7, std::uint64_t{1});
  std::string operation;
  put_field(operation, 1, range);
  put_field(transaction, branch, operation);
}

void add_write(std::string& transaction, std::string_view key, std::int64_t balance) {
  std::string put;
  put_field(put, 1, key);
  put_field(put, 2, std::to_string(balance));
  std::string operation;
  put_field(operation, 2, put);
  put_field(transaction, 2, operation);
}

/// The Txn that moves 1 between the two accounts of an answer. An answer without accounts is a commit's.
std::string continue_transfer(std::string_view answer) {
  std::string transaction;
  std::int64_t amount = -1;
  for (const Account& account : accounts_in(answer)) {
    std::string compare;
    put_field(compare, 2, std::uint64_t{2});  // the target is MOD
    put_field(compare, 3, account.key);
    put_field(compare, 6, account.revision);
    put_field(transaction, 1, compare);
    add_write(transaction, account.key, account.balance + std::exchange(amount, 1));
    add_read(transaction, 3, account.key);
  }
  return transaction;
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
  GrpcConnection::Continuation continuation{};
};

template <class Next>
Result<Outcome> drive_etcd(const Calls& calls, Next next) {
  auto connections = connect<GrpcConnection>(calls.endpoint, calls.connections, calls.endpoint, calls.method,
                                             calls.least_bytes, calls.continuation);
  if (!connections) return connections.error();
  auto outcome = drive(*connections, calls.under_way, next);
  if (!outcome || !calls.continuation) return outcome;
  for (const GrpcConnection& connection : *connections)
    outcome->ops_by_client.push_back(connection.finished());
  return outcome;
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

/// Fills or verifies every account.
Result<Outcome> visit_etcd_accounts(const Transfers& transfers) {
  const bool fills = transfers.step == Transfers::Step::fill;
  std::int64_t sum = 0;
  const auto add_up = [&](std::string_view answer) {
    for (const Account& account : accounts_in(answer)) sum += account.balance;
    return std::string();
  };
  std::uint64_t next = 0;
  auto outcome = drive_etcd({transfers.endpoint, kTxn, 1, kFillConnections, kFillUnderWay, add_up}, [&] {
    Call call;
    for (const auto end = std::min(next + kMostInTransaction, transfers.accounts); next < end; ++next) {
      fills ? add_write(call.message, transfers.key(next), kOpeningBalance)
            : add_read(call.message, 2, transfers.key(next));
    }
    return call;
  });
  if (auto right = transfers.check_sum(sum); outcome && !fills && !right) return right.error();
  return outcome;
}

}  // namespace

Result<Outcome> run_etcd_transfers(const Transfers& transfers) {
  if (transfers.step != Transfers::Step::run) return visit_etcd_accounts(transfers);
  Random random(std::random_device{}());
  const auto end = Clock::now() + std::chrono::duration<double>(transfers.seconds);
  return drive_etcd({transfers.endpoint, kTxn, 1, transfers.clients, transfers.in_flight, continue_transfer},
                    [&] {
                      Call call;
                      if (Clock::now() >= end) return call;
                      const auto [from, to] = transfers.random_pair(random);
                      for (const std::uint64_t account : {from, to})
                        add_read(call.message, 2, transfers.key(account));
                      return call;
                    });
}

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
