#include "tests/bench/engine/coordination.hpp"

#include <cstdio>
#include <future>
#include <mutex>
#include <thread>
#include <unistd.h>

namespace dkv::bench {

namespace {

using Participants = std::vector<std::unique_ptr<Participant>>;

constexpr std::size_t kKeysPerLease = 10;
/// Before each write, so that the reader is waiting again.
constexpr std::chrono::milliseconds kWakeupPause{2};

/// Calls `work(i)` for each participant, on a thread each.
template <class Work>
Result<void> in_parallel(const Participants& participants, const Work& work) {
  std::vector<std::future<Result<void>>> threads;
  threads.reserve(participants.size());
  for (std::size_t i = 0; i < participants.size(); ++i)
    threads.push_back(std::async(std::launch::async, work, i));
  for (auto& thread : threads) {
    if (auto done = thread.get(); !done) return done;
  }
  return {};
}

Outcome hold_until_input_ends() {
  std::puts("ready");
  std::fflush(stdout);
  const Meter meter;
  for (char unused = 0; ::read(STDIN_FILENO, &unused, 1) > 0;) {
  }
  Outcome outcome;
  meter.finish(outcome);
  return outcome;
}

Result<Outcome> run_locks(const Coordination& plan, const Participants& participants) {
  Outcome outcome;
  outcome.ops_by_client.resize(participants.size());
  std::mutex held;
  const auto take_turn = [&](std::size_t i) -> Result<void> {
    const auto start = Clock::now();
    if (auto locked = participants[i]->lock("lock"); !locked) return locked;
    if (!held.try_lock()) return Error{Errc::corrupt, "two clients hold the lock"};
    outcome.add(1, Clock::now() - start);
    ++outcome.ops_by_client[i];
    held.unlock();
    return participants[i]->unlock();
  };
  // The first turn opens the connections.
  if (auto done = in_parallel(participants, take_turn); !done) return done.error();
  outcome = {};
  outcome.ops_by_client.resize(participants.size());
  const Meter meter;
  const auto end = Clock::now() + std::chrono::duration<double>(plan.seconds);
  const auto done = in_parallel(participants, [&](std::size_t i) {
    Result<void> turn;
    while (turn && Clock::now() < end) turn = take_turn(i);
    return turn;
  });
  if (!done) return done.error();
  meter.finish(outcome);
  return outcome;
}

Result<Outcome> run_wakeups(const Coordination& plan, Participant& writer, Participant& reader) {
  const std::string key = "wakeup:" + std::to_string(::getpid());
  if (auto begun = reader.observe({key}); !begun) return begun.error();
  Outcome outcome;
  const Meter meter;
  const auto end = Clock::now() + std::chrono::duration<double>(plan.seconds);
  for (bool is_first = true; Clock::now() < end || outcome.ops == 0; is_first = false) {
    auto woken = std::async(std::launch::async, [&]() -> Result<Clock::time_point> {
      if (auto changed = reader.next_change(); !changed) return changed.error();
      return Clock::now();
    });
    std::this_thread::sleep_for(kWakeupPause);
    const auto start = Clock::now();
    if (auto written = writer.put(key); !written) return written.error();
    const auto at = woken.get();
    if (!at) return at.error();
    if (!is_first) outcome.add(1, *at - start);  // the first opens the connections
  }
  meter.finish(outcome);
  return outcome;
}

Result<Outcome> run_waiters(const Coordination& plan, Participant& writer, Participant& reader) {
  std::vector<std::string> keys;
  while (keys.size() < plan.count)
    keys.push_back("awaited:" + std::to_string(::getpid()) + ":" + std::to_string(keys.size()));
  if (auto begun = reader.observe(keys); !begun) return begun.error();
  auto woken = std::async(std::launch::async, &Participant::next_change, &reader);
  const Outcome outcome = hold_until_input_ends();
  const bool has_waited = woken.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
  if (auto written = writer.put(keys.back()); !written) return written.error();
  if (const auto changed = woken.get(); !changed) return changed.error();
  if (!has_waited) return Error{Errc::corrupt, "a waiting read returned without a write"};
  return outcome;
}

Result<Outcome> run_leases(const Coordination& plan, const Participants& participants) {
  const std::string prefix = "leased:";
  const auto made = in_parallel(participants, [&](std::size_t i) -> Result<void> {
    for (std::size_t lease = i; lease < plan.count; lease += participants.size()) {
      std::vector<std::string> keys;
      while (keys.size() < kKeysPerLease)
        keys.push_back(prefix + std::to_string(lease * kKeysPerLease + keys.size()));
      if (auto written = participants[i]->put_with_lease(keys); !written) return written;
    }
    return {};
  });
  if (!made) return made.error();
  Outcome outcome = hold_until_input_ends();
  const auto left = participants.front()->count(prefix);
  if (!left) return left.error();
  outcome.ops = *left;
  return outcome;
}

}  // namespace

Result<Outcome> run_coordination(const Coordination& plan, Join join) {
  using Work = Coordination::Work;
  const bool is_pair = plan.work == Work::wakeups || plan.work == Work::waiters;
  Participants participants;
  while (participants.size() < (is_pair ? 2 : plan.clients)) {
    auto joined = join(plan);
    if (!joined) return joined.error();
    participants.push_back(std::move(*joined));
  }
  if (is_pair)
    return (plan.work == Work::wakeups ? run_wakeups : run_waiters)(plan, *participants[0], *participants[1]);
  auto outcome = (plan.work == Work::locks ? run_locks : run_leases)(plan, participants);
  // Each revokes its leases one by one.
  static_cast<void>(in_parallel(participants, [&](std::size_t i) {
    participants[i].reset();
    return Result<void>();
  }));
  return outcome;
}

}  // namespace dkv::bench
