#include "tests/bench/engine/transfers.hpp"

#include <deque>
#include <future>
#include <map>
#include <mutex>
#include <random>

#include "gateway/client/client.hpp"

namespace dkv::bench {

namespace {

using Pairs = Transfers::Pairs;

/// A client that waits out back-pressure and conflicts, which are part of what is measured.
Client client_for(const Transfers& transfers) {
  // Batches within a slot are also measured on older builds, as they were.
  return Client({.seeds = {transfers.endpoint},
                 .deadline = std::chrono::minutes(2),
                 .exactly_once = transfers.pairs != Pairs::one_slot});
}

/// Fills or reads every account. Returns the sum of what it has read.
Result<std::int64_t> visit_accounts(const Transfers& transfers, OpCode code) {
  constexpr std::uint64_t kTogether = 4000;
  Client client({.seeds = {transfers.endpoint}, .deadline = std::chrono::minutes(2)});
  const std::string balance = std::to_string(kOpeningBalance);
  std::int64_t sum = 0;
  for (std::uint64_t account = 0; account < transfers.accounts;) {
    std::vector<std::string> keys;
    while (keys.size() < kTogether && account < transfers.accounts) keys.push_back(transfers.key(account++));
    std::vector<Operation> operations;
    operations.reserve(keys.size());
    for (const std::string& key : keys) operations.push_back({code, key, balance});
    for (const OperationResult& result : client.execute(operations)) {
      if (result.code != Errc::ok) return Error{result.code, result.message};
      sum += parse_counter(result.value).value_or(0);
    }
  }
  return sum;
}

/// One client. It adds its transfers to an outcome that all share.
class Teller {
 public:
  Teller(const Transfers& transfers, const Topology& topology, Outcome& outcome, std::mutex& mutex)
      : transfers_(transfers), topology_(topology), outcome_(outcome), mutex_(mutex) {}

  /// Fetches the topology and connects to the primaries, which is not to be measured.
  void connect() {
    constexpr std::uint64_t kAccountsOnAllShards = 32;
    for (std::uint64_t account = 0; account < kAccountsOnAllShards; ++account) {
      const std::string key = transfers_.key(account);
      const Operation get{OpCode::get, key, {}};
      client_.submit({&get, 1});
    }
    while (client_.wait_any(std::chrono::hours(1))) {
    }
  }

  /// Returns the number of its transfers.
  Result<std::uint64_t> run(Clock::time_point end) {
    const auto done = transfers_.transact ? run_functions(end) : run_batches(end);
    if (!done) return done.error();
    return count_;
  }

 private:
  Result<void> run_functions(Clock::time_point end) {
    for (auto start = Clock::now(); start < end; start = Clock::now()) {
      const std::vector<std::string> keys = choose_keys();
      auto done = client_.transact([&](Transaction& txn) -> Result<void> {
        const auto balances = txn.get_many(keys);
        if (!balances) return balances.error();
        txn.put(keys[0], std::to_string(std::stoll(balances->at(0).value()) - 1));
        txn.put(keys[1], std::to_string(std::stoll(balances->at(1).value()) + 1));
        return {};
      });
      if (!done) return done;
      count(start);
    }
    return {};
  }

  Result<void> run_batches(Clock::time_point end) {
    std::map<Ticket, Clock::time_point> starts;
    for (Completion completion;;) {
      for (auto now = Clock::now(); now < end && starts.size() < transfers_.in_flight; now = Clock::now())
        starts.emplace(submit(), now);
      if (starts.empty()) return {};
      if (auto found = client_.wait_any(std::chrono::hours(1), completion); !found) return found;
      for (const OperationResult& result : completion.results) {
        if (result.code != Errc::ok && result.code != Errc::aborted)
          return Error{result.code, result.message};
      }
      count(starts.extract(completion.ticket).mapped());
    }
  }

  Ticket submit() {
    const std::vector<std::string> keys = choose_keys();
    std::array<Operation, 2> batch{Operation{OpCode::increment, keys[0], {}, false, {}, -1},
                                   Operation{OpCode::increment, keys[1], {}, false, {}, 1}};
    if (transfers_.pairs != Pairs::one_slot) batch[0].bounds.min = 0;
    return client_.submit_atomically(batch);
  }

  std::vector<std::string> choose_keys() {
    for (;;) {
      const auto [from, to] = transfers_.random_pair(random_);
      std::vector<std::string> keys{transfers_.key(from), transfers_.key(to)};
      if (transfers_.pairs != Pairs::across_shards ||
          topology_.slots[slot_of(keys[0]).value] != topology_.slots[slot_of(keys[1]).value])
        return keys;
    }
  }

  void count(Clock::time_point start) {
    const auto spent = Clock::now() - start;
    ++count_;
    const std::lock_guard lock(mutex_);
    outcome_.add(1, spent);
  }

  const Transfers& transfers_;
  const Topology& topology_;
  Outcome& outcome_;
  std::mutex& mutex_;
  Client client_ = client_for(transfers_);
  Random random_{std::random_device{}()};
  std::uint64_t count_ = 0;
};

bool spans_shards(const Transfers& transfers, const Topology& topology) {
  const auto shard_of = [&](std::uint64_t account) {
    return topology.slots[slot_of(transfers.key(account)).value];
  };
  for (std::uint64_t account = 1; account < transfers.accounts; ++account) {
    if (shard_of(account) != shard_of(0)) return true;
  }
  return false;
}

Result<Outcome> run_tellers(const Transfers& transfers) {
  const auto topology = client_for(transfers).topology();
  if (!topology) return topology.error();
  if (transfers.pairs == Pairs::across_shards && !spans_shards(transfers, **topology))
    return Error{Errc::bad_request, "all accounts are on one shard"};
  Outcome outcome;
  std::mutex mutex;
  std::deque<Teller> tellers;
  while (tellers.size() < transfers.clients)
    tellers.emplace_back(transfers, **topology, outcome, mutex).connect();
  const Meter meter;
  const auto end = Clock::now() + std::chrono::duration_cast<Clock::duration>(
                                      std::chrono::duration<double>(transfers.seconds));
  std::vector<std::future<Result<std::uint64_t>>> threads;
  threads.reserve(tellers.size());
  for (Teller& teller : tellers)
    threads.push_back(std::async(std::launch::async, &Teller::run, &teller, end));
  for (auto& thread : threads) {
    const auto count = thread.get();
    if (!count) return count.error();
    outcome.ops_by_client.push_back(*count);
  }
  meter.finish(outcome);
  return outcome;
}

}  // namespace

std::string Transfers::key(std::uint64_t account) const {
  if (pairs != Pairs::one_slot) return "account:" + std::to_string(account);
  return "account:{" + std::to_string(account / 2) + (account % 2 == 0 ? "}a" : "}b");
}

std::pair<std::uint64_t, std::uint64_t> Transfers::random_pair(Random& random) const {
  if (pairs == Pairs::one_slot) {
    const std::uint64_t from = random.below(accounts / 2 * 2);
    return {from, from ^ 1};
  }
  const std::uint64_t from = random.below(accounts);
  return {from, (from + 1 + random.below(accounts - 1)) % accounts};
}

Result<void> Transfers::check_sum(std::int64_t sum) const {
  const std::int64_t filled = static_cast<std::int64_t>(accounts) * kOpeningBalance;
  if (sum == filled) return {};
  return Error{Errc::corrupt, "the accounts hold " + std::to_string(sum) + ", not " + std::to_string(filled)};
}

Result<Outcome> run_transfers(const Transfers& transfers) {
  if (transfers.step == Transfers::Step::run) return run_tellers(transfers);
  const bool fills = transfers.step == Transfers::Step::fill;
  const auto sum = visit_accounts(transfers, fills ? OpCode::put : OpCode::get);
  if (!sum) return sum.error();
  if (auto right = transfers.check_sum(*sum); !fills && !right) return right.error();
  return Outcome{};
}

}  // namespace dkv::bench
