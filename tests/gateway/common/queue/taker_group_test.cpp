// The takers of three nodes and one shard, in virtual time. Requests, replies and watches take random times.
#include "gateway/common/queue/taker_group.hpp"

#include <deque>
#include <gtest/gtest.h>

#include "tests/gateway/common/queue/queue_store.hpp"

namespace dkv::jobs {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kNodes = 3;
constexpr std::uint64_t kMaxTries = 3;
constexpr std::chrono::microseconds kTick = 250us;

class Takers : public ::testing::Test {
 protected:
  using Outcome = TakerGroup::Outcome;
  using OnOutcome = std::function<void(const Outcome&)>;
  struct Node {
    Node(const Queue& queue, TakerGroup::Reserve reserve, QueueTotals& totals, std::uint64_t seed)
        : group(queue, std::move(reserve), totals, seed) {}

    TakerGroup group;
    std::size_t watched = 0;  // entries of the store's log
    bool is_watch_paused = false;
  };

  Takers() {
    const auto reserve = [this](Reservation&, SenderId, std::size_t bytes) { return bytes <= free_memory; };
    for (std::size_t i = 0; i < kNodes; ++i)
      nodes.emplace_back(queue, reserve, totals, i + 1).group.on_watch_start();
  }

  Moment moment() const { return {now, static_cast<std::uint64_t>(now.time_since_epoch() / 1us)}; }

  std::string add(std::chrono::microseconds delay = {}) {
    const std::string number = std::to_string(++added);
    const std::uint64_t due_us = moment().system_us + static_cast<std::uint64_t>(delay.count());
    std::string name = job_name(due_us, std::string(24 - number.size(), '0') + number);
    store.put(queue.key(delay == 0us ? Folder::ready : Folder::later, name), "job");
    return name;
  }

  TakerGroup::TakerId begin_take(std::size_t node, std::chrono::milliseconds wait, OnOutcome then,
                                 std::size_t count = 1, std::vector<Receipt> receipts = {}) {
    const TakerGroup::TakerId id = ++last_taker;
    open.emplace(id, std::move(then));
    nodes[node].group.add(id, {0, 30s, kMaxTries, "worker", count, std::move(receipts)}, now);
    events.emplace(now + wait, [this, node, id] { nodes[node].group.time_out(id, now, now + 4s); });
    return id;
  }

  /// The job's name, "none", or the error's code.
  std::string take(std::size_t node, std::chrono::milliseconds wait = {}) {
    std::string result;
    begin_take(node, wait, [&](const Outcome& outcome) {
      result = !outcome.jobs.empty() ? outcome.jobs.front().receipt.job.name
               : outcome.error       ? name_of(outcome.error->code)
                                     : "none";
    });
    run_until([&] { return !result.empty(); });
    return result;
  }

  static std::vector<Receipt> receipts_of(const Outcome& outcome) {
    std::vector<Receipt> receipts;
    receipts.reserve(outcome.jobs.size());
    for (const TakenJob& job : outcome.jobs) receipts.push_back(job.receipt);
    return receipts;
  }

  struct Taken {
    std::vector<bool> finished;
    std::vector<Receipt> receipts;
    std::optional<Error> error;
  };
  Taken finish_and_take(std::vector<Receipt> receipts, std::size_t count, std::size_t node = 0) {
    std::optional<Taken> taken;
    const auto keep = [&](const Outcome& outcome) {
      taken = {outcome.finished, receipts_of(outcome), outcome.error};
    };
    begin_take(node, 0s, keep, count, std::move(receipts));
    run_until([&] { return taken.has_value(); });
    return taken.value();
  }

  /// A library's worker with so many slots. It resends its finishes after an error.
  void work_in_batches(std::size_t node, std::size_t slots, bool crashes,
                       const std::vector<Receipt>& done = {}) {
    const auto go_on = [=, this](const Outcome& outcome) {
      finished += static_cast<std::size_t>(std::ranges::count(outcome.finished, true));
      EXPECT_LE(outcome.jobs.size(), slots);
      std::vector<Receipt> next = outcome.error ? done : receipts_of(outcome);
      if (crashes && random() % 4 == 0) next.clear();
      soon([=, this] { work_in_batches(node, slots, crashes, next); });
    };
    begin_take(node, done.empty() ? 60s : 0s, go_on, slots, done);
  }

  /// Takes and finishes jobs for ever. With `crashes`, some holds expire instead.
  void work(std::size_t node, bool crashes = false) {
    begin_take(node, crashes && random() % 2 == 0 ? 0s : 60s, [=, this](const Outcome& outcome) {
      soon([=, this, receipts = receipts_of(outcome)] {
        if (!receipts.empty() && (!crashes || random() % 4 != 0)) finish(receipts.front());
        work(node, crashes);
      });
    });
  }

  void finish(const Receipt& receipt) {
    RequestBuilder batch;
    add_finish(batch, receipt);
    if (failure_in(store.execute(batch.request)) == nullptr) ++finished;
  }

  void expire_holds() {
    ScanOptions holds;
    holds.prefix = queue.key(Folder::holds);
    for (const rpc::ScanItem& hold : store.scan(holds).items) store.remove(hold.key);
  }

  void soon(std::function<void()> event) {
    events.emplace(now + kTick * (1 + random() % 8), std::move(event));
  }

  void run(std::chrono::microseconds time) {
    run_until([this, until = now + time] { return now >= until; });
  }

  void run_until(const std::function<bool()>& is_done) {
    for (const Time until = now + 2min; !is_done(); now += kTick) {
      ASSERT_LT(now, until);
      while (!events.empty() && events.begin()->first <= now) events.extract(events.begin()).mapped()();
      for (Node& node : nodes) tend(node);
    }
  }

  double claims_per_job() const {
    return static_cast<double>(totals.claims_won + totals.claims_lost) /
           static_cast<double>(totals.claims_won);
  }

  const Queue queue = Queue::named("shop/mail").value();
  testing::QueueStore store;
  QueueTotals totals;
  std::deque<Node> nodes;
  std::mt19937 random{1};
  Time now{1000h};
  std::multimap<Time, std::function<void()>> events;
  std::map<TakerGroup::TakerId, OnOutcome> open;
  TakerGroup::TakerId last_taker = 0;
  std::size_t added = 0;
  std::size_t finished = 0;
  std::size_t steps = 0;
  std::size_t free_memory = SIZE_MAX;
  std::optional<Error> refusal;  // of all steps and scans
  bool is_disk_full = false;

 private:
  void tend(Node& node) {
    if (!node.is_watch_paused && random() % 8 == 0) {
      while (node.watched < store.log.size()) node.group.on_changes(store.log[node.watched++], now);
    }
    Time next;
    TakerGroup::Work asked = node.group.tend(moment(), next);
    EXPECT_GT(next, now);
    if (asked.scan) soon([this, &node, page = *asked.scan] { scan(node, page); });
    for (const TakerGroup::Step& step : asked.steps) soon([this, &node, step] { execute(node, step); });
    for (const Outcome& outcome : asked.outcomes) open.extract(outcome.taker).mapped()(outcome);
  }

  void scan(Node& node, const PageAsked& asked) {
    const auto scanner = [this](const ScanOptions& options) {
      return refusal ? Result<ScanResult>(*refusal) : store.scan(options);
    };
    soon([this, &node, page = read_job_page(scanner, queue, asked)] { node.group.on_page(page, now); });
  }

  void execute(Node& node, const TakerGroup::Step& step) {
    ++steps;
    const std::vector<Operation>& operations = step.request.operations;
    const bool has_put = std::ranges::count(operations, OpCode::put, &Operation::code) != 0;
    const Errc code = refusal ? refusal->code : is_disk_full && has_put ? Errc::disk_full : Errc::ok;
    const auto results = code != Errc::ok ? std::vector(operations.size(), OperationResult::failed(code, ""))
                                          : store.execute(step.request);
    soon([this, &node, id = step.taker, results] { node.group.on_results(id, results, now); });
  }
};

TEST_F(Takers, GetJobsInTheOrderOfTheirArrivalWithoutAScan) {
  std::vector<std::string> got(3);
  for (std::string& name : got)
    begin_take(0, 60s, [&](const Outcome& outcome) { name = outcome.jobs.at(0).receipt.job.name; });
  run(100ms);
  const std::uint64_t scans = totals.scans;
  run(10s);
  const std::vector<std::string> names = {add(), add(), add()};
  run(100ms);
  EXPECT_EQ(got, names);
  EXPECT_EQ(totals.scans, scans);
  EXPECT_EQ(steps, 3U);
}

TEST_F(Takers, ATakeWithoutAWaitFindsAJobThatTheWatchHasNotReported) {
  EXPECT_EQ(take(0), "none");
  nodes[0].is_watch_paused = true;
  const std::string name = add();
  EXPECT_EQ(take(0), name);
}

TEST_F(Takers, PollWhileTheWatchHasStalled) {
  EXPECT_EQ(take(0), "none");
  nodes[0].is_watch_paused = true;
  nodes[0].group.on_watch_progress(true);
  std::string name;
  events.emplace(now + 3s, [&] { name = add(); });
  const std::string taken = take(0, 1h);
  EXPECT_EQ(taken, name);
}

TEST_F(Takers, ALoneWorkerKeepsTheOrderOnNodesWhoseWatchesLag) {
  std::vector<std::string> names(300);
  for (std::string& name : names) name = add();
  for (const std::string& name : names) {
    for (Node& node : nodes) node.is_watch_paused = random() % 8 != 0;
    ASSERT_EQ(take(random() % kNodes), name);
  }
  EXPECT_GT(totals.claims_lost, 0U);
}

TEST_F(Takers, DelayedAndReadyJobsGoByTheirTimes) {
  const std::string last = add(2s);
  const std::string first = add(1ms);
  run(10ms);
  const std::string second = add();
  EXPECT_EQ(take(0), first);
  EXPECT_EQ(take(0), second);
  EXPECT_EQ(take(0, 1s), "none");
  EXPECT_EQ(take(0, 1h), last);
  EXPECT_GE(moment().system_us, time_of(last));
}

TEST_F(Takers, ReadOnlyTheHeadOfALongQueue) {
  for (int i = 0; i < 10'000; ++i) {
    add();
    add(1h);
  }
  for (Node& node : nodes) node.watched = store.log.size();
  for (int i = 0; i < 100; ++i) take(0);
  EXPECT_EQ(totals.claims_won, 100U);
  EXPECT_LT(store.scanned_keys, 300U);
}

TEST_F(Takers, PagePastHeldJobsAndReturnToOneWhoseHoldHasEnded) {
  std::vector<std::string> names(3000);
  for (std::string& name : names) store.put(queue.key(Folder::holds, name = add()));
  const std::string free = add();
  add();
  EXPECT_EQ(take(0), free);
  store.remove(queue.key(Folder::holds, names[7]));
  run(100ms);
  EXPECT_EQ(take(0), names[7]);
  EXPECT_EQ(totals.claims_lost, 0U);
}

TEST_F(Takers, AJobIsSetAsideAfterItsTries) {
  const std::string name = add();
  for (std::uint64_t i = 0; i < kMaxTries; ++i) {
    EXPECT_EQ(take(i % kNodes), name);
    expire_holds();
  }
  EXPECT_EQ(take(0), "none");
  EXPECT_EQ(store.count(queue.key(Folder::dead, name)), 1U);
  EXPECT_EQ(store.count(queue.key(Folder::errors, name)), 1U);
  EXPECT_EQ(store.count(queue.base()), 2U);
}

TEST_F(Takers, NoClaimBeginsForOneThatHasGoneAndOneInFlightIsUndone) {
  const auto unexpected = [](const Outcome&) { ADD_FAILURE(); };
  add();
  nodes[0].group.remove(begin_take(0, 1h, unexpected));
  run(100ms);
  EXPECT_EQ(steps, 0U);
  const auto id = begin_take(0, 1h, unexpected);
  run_until([&] { return steps == 1; });
  nodes[0].group.remove(id);
  run_until([&] { return nodes[0].group.is_idle(); });
  EXPECT_EQ(totals.claims_won, 1U);
  EXPECT_EQ(store.count(queue.base()), 1U);
}

TEST_F(Takers, AStoppingNodeDeliversTheJobOfAClaimInFlight) {
  add();
  bool has_job = false;
  const auto id = begin_take(0, 1h, [&](const Outcome& outcome) { has_job = !outcome.jobs.empty(); });
  EXPECT_FALSE(nodes[0].group.finish_step(id));
  run_until([&] { return steps == 1; });
  EXPECT_TRUE(nodes[0].group.finish_step(id));
  run(100ms);
  EXPECT_TRUE(has_job);
}

TEST_F(Takers, SitOutAnOutageButReportOneThatOutlastsTheirWait) {
  const std::string name = add();
  refusal = Error{Errc::unavailable, ""};
  EXPECT_EQ(take(0), "unavailable");
  events.emplace(now + 10s, [&] { refusal.reset(); });
  EXPECT_EQ(take(0, 1min), name);
}

TEST_F(Takers, ARefusedJobStaysFirst) {
  EXPECT_EQ(take(0), "none");
  const std::string name = add();
  add();
  run(100ms);
  refusal = Error{Errc::disk_full, ""};
  EXPECT_EQ(take(0, 1h), "disk_full");
  refusal.reset();
  free_memory = 0;
  EXPECT_EQ(take(0), "overloaded");
  free_memory = SIZE_MAX;
  EXPECT_EQ(take(0), name);
}

TEST_F(Takers, FinishAndTakeInOneCommit) {
  std::vector<std::string> names(12);
  for (std::string& name : names) name = add();
  const Taken first = finish_and_take({}, 5);
  const std::size_t commits = store.log.size();
  const Taken second = finish_and_take(first.receipts, 5);
  EXPECT_EQ(second.finished, std::vector(5, true));
  ASSERT_EQ(second.receipts.size(), 5U);
  for (std::size_t i = 0; i < 5; ++i) EXPECT_EQ(second.receipts[i].job.name, names[5 + i]);
  EXPECT_EQ(store.log.size(), commits + 1);
  EXPECT_EQ(steps, 2U);
  EXPECT_EQ(store.count(queue.key(Folder::ready)), 7U);
}

TEST_F(Takers, AStaleOrRepeatedReceiptAndALostClaimFailNoOtherFinish) {
  std::vector<std::string> names(8);
  for (std::string& name : names) name = add();
  std::vector<Receipt> receipts = finish_and_take({}, 4).receipts;
  finish(receipts[0]);
  finish(receipts[2]);
  receipts.push_back(receipts[1]);
  nodes[0].is_watch_paused = true;
  store.put(queue.key(Folder::holds, names[5]));
  EXPECT_EQ(finish_and_take(receipts, 4).finished, (std::vector{false, true, false, true, false}));
  EXPECT_EQ(store.count(queue.key(Folder::ready)), 4U);
}

TEST_F(Takers, AJobWhoseHoldHasEndedIsNotTakenBesideItsFinish) {
  add();
  const Taken first = finish_and_take({}, 1);
  expire_holds();
  const std::string next = add();
  run(100ms);
  nodes[0].is_watch_paused = true;
  const Taken other = finish_and_take({}, 1);  // fills the window, and takes the first job again
  expire_holds();
  const Taken last = finish_and_take({first.receipts.at(0), other.receipts.at(0)}, 2);
  EXPECT_EQ(last.finished, (std::vector{false, true}));
  EXPECT_EQ(last.receipts.at(0).job.name, next);
}

TEST_F(Takers, FinishesNeedNoFreeSpaceMemoryOrScan) {
  for (int i = 0; i < 8; ++i) add();
  const std::vector<Receipt> receipts = finish_and_take({}, 4).receipts;
  const auto finishes_alone = [&](const Receipt& receipt, std::size_t node) {
    const Taken taken = finish_and_take({receipt}, 1, node);
    return taken.finished == std::vector{true} && taken.receipts.empty();
  };
  const std::uint64_t scans = totals.scans;
  EXPECT_TRUE(finishes_alone(receipts[0], 1));
  EXPECT_EQ(totals.scans, scans);
  is_disk_full = true;
  EXPECT_TRUE(finishes_alone(receipts[1], 0));
  is_disk_full = false;
  take(0);
  free_memory = 0;
  EXPECT_TRUE(finishes_alone(receipts[2], 0));
  refusal = Error{Errc::unknown_outcome, ""};
  EXPECT_EQ(finish_and_take({receipts[3]}, 1).error.value().code, Errc::unknown_outcome);
}

TEST_F(Takers, OneThatHangsUpKeepsItsFinishesAndReleasesItsClaims) {
  for (int i = 0; i < 6; ++i) add();
  const auto id = begin_take(
      0, 0s, [](const Outcome&) { ADD_FAILURE(); }, 3, finish_and_take({}, 3).receipts);
  run_until([&] { return steps == 2; });
  nodes[0].group.remove(id);
  run_until([&] { return nodes[0].group.is_idle(); });
  EXPECT_EQ(totals.claims_won, 6U);
  EXPECT_EQ(store.count(queue.key(Folder::ready)), 3U);
  EXPECT_EQ(store.count(queue.base()), 3U);
}

TEST_F(Takers, JobsThatHaveHadTriesCostOneReadTogether) {
  for (int i = 0; i < 10; ++i) store.put(queue.key(Folder::tries, add()), i < 4 ? "3" : "1");
  EXPECT_EQ(finish_and_take({}, 10).receipts.size(), 6U);
  EXPECT_EQ(totals.set_aside, 4U);
  EXPECT_EQ(steps, 3U);
}

TEST_F(Takers, APausedQueueGivesNoJobCostsNothingAndWakesItsTakers) {
  for (int i = 0; i < 3; ++i) add();
  const Taken held = finish_and_take({}, 1);
  store.put(queue.pause_key());
  const Taken paused = finish_and_take(held.receipts, 1);
  EXPECT_EQ(paused.finished, std::vector{true});
  EXPECT_TRUE(paused.receipts.empty());
  EXPECT_EQ(take(1), "none");
  bool has_job = false;
  begin_take(2, 1h, [&](const Outcome& outcome) { has_job = !outcome.jobs.empty(); });
  run(100ms);
  const auto work_done = std::pair(steps, totals.scans.load());
  add();
  run(20s);
  EXPECT_EQ(std::pair(steps, totals.scans.load()), work_done);
  nodes[1].is_watch_paused = true;
  store.remove(queue.pause_key());
  run_until([&] { return has_job; });
  EXPECT_NE(take(1), "none");
}

TEST_F(Takers, MissNoEndOfAPause) {
  work_in_batches(0, 2, false);
  for (int round = 0; round < 300; ++round) {
    store.put(queue.pause_key());
    add();
    run(kTick * (random() % 24));
    store.remove(queue.pause_key());
    run(200ms);
    ASSERT_EQ(finished, added);
  }
}

/// Workers, and the slots of each. Without slots, a worker takes and finishes by separate requests.
class RivalTakers : public Takers, public ::testing::WithParamInterface<std::pair<std::size_t, std::size_t>> {
 protected:
  void start_workers(bool crashes = false) {
    const auto [workers, slots] = GetParam();
    for (std::size_t i = 0; i < workers; ++i)
      slots == 0 ? work(i % kNodes, crashes) : work_in_batches(i % kNodes, slots, crashes);
  }
};

TEST_P(RivalTakers, LoseFewClaimsInABacklog) {
  while (added < 4000) add();
  start_workers();
  run_until([&] { return finished == added; });
  EXPECT_LT(claims_per_job(), 1.3);
}

TEST_P(RivalTakers, LoseFewClaimsWhileAllWaitForEachJob) {
  start_workers();
  for (const std::chrono::microseconds gap : {20'000us, 2'000us, 250us}) {
    totals.claims_won = totals.claims_lost = 0;
    for (int i = 0; i < 500; ++i) {
      add(i % 5 == 0 ? 10ms : 0ms);
      run(gap);
    }
    run_until([&] { return finished == added; });
    EXPECT_LT(claims_per_job(), 1.3) << gap.count();
  }
}

TEST_P(RivalTakers, MissNoJobThroughCrashesOutagesAndGaps) {
  start_workers(true);
  for (int round = 0; round < 2000; ++round) {
    Node& node = nodes[random() % kNodes];
    add(random() % 4 == 0 ? 30ms : 0ms);
    refusal = random() % 100 == 0 ? std::optional(Error{Errc::unknown_outcome, ""}) : std::nullopt;
    node.is_watch_paused = random() % 4 == 0;
    if (random() % 30 == 0) expire_holds();
    if (random() % 100 == 0) {
      node.watched = store.log.size();
      node.group.on_watch_start();
    }
    run(kTick * (random() % 8));
  }
  refusal.reset();
  for (Node& node : nodes) node.is_watch_paused = false;
  for (int round = 0; round < 200 && finished + totals.set_aside < added; ++round) {
    run(100ms);
    expire_holds();
  }
  EXPECT_EQ(finished + totals.set_aside, added);
  EXPECT_EQ(store.count(queue.key(Folder::dead)), totals.set_aside);
  EXPECT_EQ(store.count(queue.key(Folder::errors)), totals.set_aside);
  EXPECT_EQ(store.count(queue.base()), 2 * totals.set_aside);
}

INSTANTIATE_TEST_SUITE_P(Workers, RivalTakers,
                         ::testing::Values(std::pair(3, 0), std::pair(21, 0), std::pair(201, 0),
                                           std::pair(3, 1), std::pair(4, 20)));

}  // namespace
}  // namespace dkv::jobs
