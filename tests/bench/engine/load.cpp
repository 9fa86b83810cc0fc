#include "tests/bench/engine/load.hpp"

#include <algorithm>
#include <atomic>
#include <random>
#include <thread>
#include <vector>

#include "gateway/client/client.hpp"
#include "tests/bench/engine/feed.hpp"
#include "tests/bench/engine/input.hpp"

namespace dkv::bench {

namespace {

using namespace std::chrono_literals;

constexpr auto kPoll = 100ms;
// Back-pressure is part of what is measured: the client waits and asks again, and that is no failure.
constexpr auto kDeadline = 120s;
constexpr std::size_t kFillBatch = 1000;
constexpr std::size_t kFillCallers = 16;

ClientOptions options_for(const std::string& endpoint, AckMode ack = AckMode::committed,
                          bool exactly_once = false) {
  ClientOptions options;
  options.ack = ack;
  options.exactly_once = exactly_once;
  options.seeds = {endpoint};
  options.deadline = kDeadline;
  return options;
}

Result<void> check_results(const std::vector<OperationResult>& results, Mix mix, std::size_t value_bytes) {
  for (const OperationResult& result : results) {
    if (mix == Mix::misses && result.code == Errc::not_found) continue;
    if (result.code != Errc::ok) return Error{result.code, result.message};
    if (!has_length(result.value.size(), mix, value_bytes))
      return Error{Errc::corrupt, "a value has the wrong length"};
  }
  return {};
}

/// When each batch under way was started. A ring instead of a map, since this is in the path of every
/// operation: a client uses its tickets' last bits again before it takes new ones.
class Starts {
 public:
  void put(Ticket ticket, Clock::time_point start) {
    Entry& entry = ring_[ticket.value % kEntries];
    DKV_ASSERT(entry.ticket == 0);  // else a batch has been under way for 65,536 others
    entry = {ticket.value, start};
  }
  Clock::time_point take(Ticket ticket) {
    Entry& entry = ring_[ticket.value % kEntries];
    DKV_ASSERT(entry.ticket == ticket.value);
    entry.ticket = 0;
    return entry.start;
  }

 private:
  static constexpr std::size_t kEntries = 65536;
  struct Entry {
    std::uint64_t ticket = 0;
    Clock::time_point start;
  };
  std::vector<Entry> ring_{kEntries};
};

/// One client with its callers.
class Driver {
 public:
  Driver(const std::string& endpoint, AckMode ack, bool exactly_once, Mix mix, std::size_t value_bytes)
      : client_(options_for(endpoint, ack, exactly_once)), mix_(mix), value_bytes_(value_bytes) {}

  void keep_course() { outcome_.course.emplace(); }

  /// Keeps `callers` batches of `next()` under way until it gives an empty one, and waits for the rest.
  template <class Next>
  Result<Outcome> run(std::size_t callers, Next next) {
    std::size_t idle = callers;
    std::size_t busy = 0;
    for (;;) {
      for (; idle > 0; --idle, ++busy) {
        const std::span<const Operation> operations = next();
        if (operations.empty()) break;
        // Read before submit(), which may wait.
        const auto start = Clock::now();
        starts_.put(client_.submit(operations), start);
      }
      if (busy == 0) return outcome_;
      auto found = client_.wait_any(1h, completion_);
      const auto now = Clock::now();
      for (; found; found = client_.wait_any(0ms, completion_), --busy, ++idle) {
        if (auto good = settle(completion_, now); !good) return good.error();
      }
    }
  }

 private:
  Result<void> settle(const Completion& completion, Clock::time_point now) {
    const auto spent = now - starts_.take(completion.ticket);
    if (auto good = check_results(completion.results, mix_, value_bytes_); !good) return good;
    const std::uint64_t count = completion.results.size();
    outcome_.add(count, spent);
    if (outcome_.course) outcome_.course->add(now, count, static_cast<std::uint64_t>(spent.count()));
    return {};
  }

  Client client_;
  Mix mix_;
  std::size_t value_bytes_;
  Starts starts_;
  Completion completion_;
  Outcome outcome_;
};

/// All callers on one client, until `stop`.
Result<Outcome> run_shared(const Load& load, const std::atomic<bool>& stop) {
  Feed feed(load.space, load.mix, load.batch, std::random_device{}());
  Driver driver(load.endpoint, load.ack, load.exactly_once, load.mix, load.space.value_bytes);
  if (load.until_input_ends) driver.keep_course();
  std::uint64_t batches = 0;
  return driver.run(load.callers, [&] {
    return stop || batches++ * load.batch >= load.operations ? std::span<const Operation>{} : feed.random();
  });
}

struct SeparateCaller {
  Client client;
  Ticket ticket{};
  Clock::time_point start{};
};

/// A client for each caller, which has fetched the topology and connected to the primaries.
Result<std::vector<SeparateCaller>> connect_callers(const Load& load) {
  constexpr std::size_t kKeysForEveryShard = 64;
  Feed reads(load.space, Mix::gets, kKeysForEveryShard, 1);
  std::vector<SeparateCaller> callers;
  while (callers.size() < load.callers) {
    callers.push_back({Client(options_for(load.endpoint, load.ack, load.exactly_once))});
    Client& client = callers.back().client;
    const auto topology = client.topology();
    if (!topology) return topology.error();
    if ((*topology)->nodes.size() == 1) continue;
    if (const auto done = client.wait(client.submit(reads.random())); !done) return done.error();
  }
  return callers;
}

/// Until `stop`. It waits for the callers in turn, as replies come in about that order.
Result<Outcome> run_separate(const Load& load, std::vector<SeparateCaller>& callers,
                             const std::atomic<bool>& stop) {
  Feed feed(load.space, load.mix, load.batch, std::random_device{}());
  const auto send = [&](SeparateCaller& caller) {
    const std::span<const Operation> operations = feed.random();
    caller.start = Clock::now();
    caller.ticket = caller.client.submit(operations);
    caller.client.flush();
  };
  for (SeparateCaller& caller : callers) send(caller);
  Outcome outcome;
  for (bool more = true; more;) {
    more = !stop && outcome.ops < load.operations;
    for (SeparateCaller& caller : callers) {
      const auto done = caller.client.wait(caller.ticket);
      if (!done) return done.error();
      outcome.add(done->results.size(), Clock::now() - caller.start);
      if (auto good = check_results(done->results, load.mix, load.space.value_bytes); !good)
        return good.error();
      if (more) send(caller);
    }
  }
  return outcome;
}

/// Sees a node's checkpoints by what it says of itself.
class CheckpointWatch {
 public:
  explicit CheckpointWatch(std::string endpoint)
      : client_(options_for(endpoint)), endpoint_(std::move(endpoint)) {}

  /// The number of those that ended since the first call.
  std::uint64_t count() {
    const auto status = client_.status(endpoint_);
    if (!status) return count_;
    std::uint64_t applied = 0;
    for (const MemberStatus& member : status->members) applied += member.applied.value;
    if (known_ && applied != applied_) ++count_;
    known_ = true;
    applied_ = applied;
    return count_;
  }

 private:
  Client client_;
  std::string endpoint_;
  bool known_ = false;
  std::uint64_t applied_ = 0;
  std::uint64_t count_ = 0;
};

/// Waits until the load has lasted long enough, or the callers have ended. Returns the checkpoints seen.
std::uint64_t wait_for_end(const Load& load, const std::atomic<bool>& ended) {
  const auto start = Clock::now();
  const auto passed = [&](double seconds) {
    return Clock::now() - start >= std::chrono::duration<double>(seconds);
  };
  CheckpointWatch watch(load.endpoint);
  std::uint64_t seen = 0;
  while (!ended) {
    if (load.until_input_ends) {
      if (input_has_ended()) break;
      std::this_thread::sleep_for(kPoll);
      continue;
    }
    if (load.mix != Mix::gets && load.mix != Mix::misses) seen = watch.count();
    if (passed(load.seconds) && (seen >= load.checkpoints || passed(load.seconds * kMostTimes))) break;
    std::this_thread::sleep_for(kPoll);
  }
  return seen;
}

}  // namespace

Result<Outcome> run_load(const Load& load) {
  std::atomic<bool> stop = false;
  std::atomic<bool> ended = false;
  Result<Outcome> outcome = Outcome{};
  // As for the other loads, connecting is not measured.
  auto separate = load.separate ? connect_callers(load) : std::vector<SeparateCaller>{};
  if (!separate) return separate.error();
  const Meter meter;
  std::thread callers([&] {
    outcome = load.separate ? run_separate(load, *separate, stop) : run_shared(load, stop);
    if (outcome) meter.finish(*outcome);
    ended = true;
  });
  const std::uint64_t checkpoints = wait_for_end(load, ended);
  stop = true;
  callers.join();
  if (!outcome) return outcome;
  outcome->checkpoints = checkpoints;
  return outcome;
}

Result<Outcome> fill(const std::string& endpoint, const KeySpace& space, bool shuffled) {
  Driver driver(endpoint, AckMode::committed, false, Mix::puts, space.value_bytes);
  Feed feed(space, Mix::puts, kFillBatch, 1);
  if (shuffled) feed.shuffle();
  const Meter meter;
  auto outcome = driver.run(kFillCallers, [&] { return feed.in_order(); });
  if (!outcome) return outcome;
  meter.finish(*outcome);
  const std::chrono::duration<double> quiet(std::min(outcome->seconds, 1.0));
  CheckpointWatch watch(endpoint);
  auto still_since = Clock::now();
  for (std::uint64_t seen = watch.count(); Clock::now() - still_since < quiet;) {
    std::this_thread::sleep_for(kPoll);
    if (const std::uint64_t count = watch.count(); count != seen) {
      seen = count;
      still_since = Clock::now();
    }
  }
  return outcome;
}

}  // namespace dkv::bench
