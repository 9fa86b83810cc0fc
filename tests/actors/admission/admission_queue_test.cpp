#include "actors/admission/admission_queue.hpp"

#include <map>
#include <vector>

#include "tests/actors/conversation.hpp"

namespace dkv::test {
namespace {

using RequestIds = std::vector<std::uint64_t>;
using Refusals = std::vector<std::pair<std::uint64_t, Errc>>;

/// The test is the role. It says what each request waits for, by its id.
class Admission : public ::testing::Test, public RequestHandler {
 protected:
  static constexpr WaitFor kDisk{WaitReason::disk};
  static constexpr WaitFor kHold{WaitReason::slot_hold};
  static constexpr WaitFor kSession{WaitReason::session};

  bool prepare(ShardCall& call, TimePoint /*now*/) override {
    ++visits_;
    const auto wait = waits_.find(call->request.request_id);
    if (wait == waits_.end() || wait->second.reason != WaitReason::disk) return true;
    disk_.request({nullptr, {{0, 1}}, {}}, call.disk);
    disk_.end_turn(loads_);
    tokens_[call->request.request_id] = call.disk.token();
    return false;
  }
  std::optional<WaitFor> run(ShardCall& call, TimePoint, Effects&) override {
    if (const auto wait = waits_.find(call->request.request_id); wait != waits_.end()) return wait->second;
    ran_.push_back(call->request.request_id);
    traces_[call->request.request_id] = call->reply.trace;
    return std::nullopt;
  }

  void submit(std::uint64_t id, const std::string& connection, std::optional<WaitFor> wait = {}) {
    if (wait) waits_[id] = *wait;
    ShardCall call(ClientRequest{{0, connection}, get("key", id)}.call);
    call->origin.sender = sender_;
    queue_.submit(std::move(call), now_, out_);
  }
  /// The pages that the request asked for arrive. They were the last that it needs, unless it has a `next`.
  void load(std::uint64_t id, std::optional<WaitFor> next = {}) {
    waits_.erase(id);
    if (next) waits_[id] = *next;
    const PagesLoaded loaded{tokens_.at(id)};
    disk_.on_loaded(loaded);
    queue_.on_pages_loaded(loaded);
  }
  void wake_sessions(std::uint64_t first, std::uint64_t last) {
    queue_.wake(WaitReason::session, first, last, [&](const ShardCall&) { return ++visits_ > 0; });
  }
  /// Ends the turn, and returns the requests that have run in it.
  RequestIds end_turn(Duration later = {}) {
    now_ += later;
    queue_.resume(now_, out_);
    return std::exchange(ran_, {});
  }
  Refusals refusals() {
    Refusals all;
    for (const auto& [to, message] : std::exchange(out_.sends, {})) {
      const auto& reply = std::get<ClientReply>(message);
      all.emplace_back(reply.call->reply.request_id, error_of(reply));
    }
    return all;
  }

  SenderId sender_ = 0;
  MemoryShare share_;
  AdmissionQueue queue_{kPrimaryNode, *this, SIZE_MAX, share_};
  DiskReads disk_{kPrimaryNode, true};
  TimePoint now_ = TimePoint{} + 1000s;
  Effects out_;
  Effects loads_;
  std::map<std::uint64_t, WaitFor> waits_;
  std::map<std::uint64_t, std::uint64_t> tokens_;
  std::map<std::uint64_t, TracePtr> traces_;
  RequestIds ran_;
  int visits_ = 0;  // of requests, by the queue
};

TEST_F(Admission, ARequestWhoseClientHasGoneDoesNotRunWhenItIsWoken) {
  const auto has_left = std::make_shared<std::atomic<bool>>(false);
  CallPtr call = ClientRequest({0, "a"}, get("key", 1)).call;
  call->origin.abandoned = has_left;
  waits_[1] = kDisk;
  queue_.submit(ShardCall(std::move(call)), now_, out_);
  submit(2, "a");
  *has_left = true;
  load(1);
  EXPECT_EQ(end_turn(), RequestIds{2});
  EXPECT_EQ(refusals(), (Refusals{{1, Errc::unavailable}}));
}

TEST_F(Admission, ARequestThatWaitsForTheDiskBlocksOnlyItsConnection) {  // R26
  submit(1, "a", kDisk);
  submit(2, "a");
  CallPtr part = ClientRequest({0, "a"}, get("key", 3)).call;
  part->part.whole = 7;
  queue_.submit(ShardCall(std::move(part)), now_, out_);
  submit(4, "b");
  EXPECT_EQ(end_turn(), RequestIds{4});
  load(1);
  EXPECT_LE(queue_.wake_at(), now_);
  EXPECT_EQ(end_turn(), (RequestIds{1, 2, 3}));
  EXPECT_EQ(queue_.wake_at(), kNever);
}

TEST_F(Admission, EachWaitIsTracedUnderItsOwnStage) {
  submit(1, "a", kDisk);
  submit(2, "a");
  load(1, WaitFor{WaitReason::lock});
  end_turn(30ms);
  waits_[1] = kHold;
  queue_.wake(WaitReason::lock, 0);
  end_turn(50ms);
  waits_[1] = kSession;
  queue_.wake(WaitReason::slot_hold, 0);
  end_turn(70ms);
  waits_.erase(1);
  queue_.wake(WaitReason::session, 0);
  end_turn(90ms);
  ASSERT_NE(traces_.at(1), nullptr);
  const RequestTrace& trace = *traces_.at(1);
  EXPECT_EQ(trace[Stage::disk_read], 30ms);
  EXPECT_EQ(trace[Stage::lock], 50ms);
  EXPECT_EQ(trace[Stage::migration], 70ms);
  EXPECT_EQ(trace[Stage::session], 90ms);
  EXPECT_EQ(traces_.at(2), nullptr) << "it has only stood behind the first";
}

TEST_F(Admission, TheRefusalOfALockedRequestHasItsTrace) {
  submit(1, "a", WaitFor{WaitReason::lock});
  end_turn(2s);
  const TracePtr trace = std::get<ClientReply>(out_.sends.at(0).second).call->reply.trace;
  ASSERT_NE(trace, nullptr);
  EXPECT_EQ((*trace)[Stage::lock], 2s);
}

TEST_F(Admission, LockedRequestsDelayTheirConnectionOnlyOnce) {
  constexpr WaitFor kLock{WaitReason::lock};
  submit(1, "a", kLock);
  submit(2, "a", kLock);
  submit(3, "a");
  submit(4, "b", kLock);
  EXPECT_EQ(end_turn(99ms), RequestIds{});
  EXPECT_EQ(end_turn(1ms), RequestIds{});
  EXPECT_EQ(end_turn(), RequestIds{3});
  EXPECT_EQ(refusals(), (Refusals{{1, Errc::unavailable}, {2, Errc::unavailable}}));
  end_turn(1900ms);
  EXPECT_EQ(refusals(), (Refusals{{4, Errc::unavailable}}));
}

TEST_F(Admission, AForwardedRequestWaitsForAQuotaAloneUnlessItsBatchWasCut) {
  constexpr std::uint64_t kEven = rpc::kFirstNodeRequestId;
  submit(kEven, "node", WaitFor{WaitReason::quota});
  submit(kEven + 2, "node");
  EXPECT_EQ(end_turn(), RequestIds{kEven + 2});
  submit(kEven + 3, "node", WaitFor{WaitReason::quota});
  submit(kEven + 5, "node");
  submit(2, "client", WaitFor{WaitReason::quota});
  submit(4, "client");
  EXPECT_EQ(end_turn(), RequestIds{});
  waits_.clear();
  queue_.release(WaitReason::quota, now_, out_);
  EXPECT_EQ(end_turn(), (RequestIds{kEven, kEven + 3, 2, 4, kEven + 5}));
}

TEST_F(Admission, PagesThatArriveEarlyLetNoRequestOvertake) {  // R26
  submit(1, "a", kDisk);
  submit(2, "a", kDisk);
  load(2);
  EXPECT_EQ(end_turn(), RequestIds{});
  load(1);
  EXPECT_EQ(end_turn(), (RequestIds{1, 2}));
}

TEST_F(Admission, RequestsWithoutAConnectionDoNotWaitForEachOther) {
  submit(1, "", kDisk);
  submit(2, "", kDisk);
  submit(3, "");
  load(2);
  EXPECT_EQ(end_turn(), (RequestIds{3, 2}));
}

TEST_F(Admission, ReleasedRequestsGoBeforeLaterOnesThatWaitForTheDisk) {  // R26
  submit(1, "a", kHold);
  submit(2, "a", kHold);
  submit(3, "a", kHold);
  submit(4, "a", kDisk);
  waits_ = {{2, kDisk}};
  queue_.release(WaitReason::slot_hold, now_, out_);
  EXPECT_EQ(std::exchange(ran_, {}), RequestIds{1});
  load(4);
  EXPECT_EQ(end_turn(), RequestIds{});
  load(2);
  EXPECT_EQ(end_turn(), (RequestIds{2, 3, 4}));
}

TEST_F(Admission, AReleaseRunsTheOldestFirstAndKeepsTheOrderOfAConnection) {
  submit(1, "c", WaitFor{WaitReason::quota});
  submit(2, "c");
  submit(3, "b", WaitFor{WaitReason::quota});
  submit(4, "a", WaitFor{WaitReason::quota});
  waits_.clear();
  queue_.release(WaitReason::quota, now_, out_);
  EXPECT_EQ(end_turn(), (RequestIds{1, 3, 4, 2}));
  EXPECT_EQ(queue_.wake_at(), kNever);
}

TEST_F(Admission, ARequestThatIsHeldAfterTheDiskUnblocksItsConnection) {
  submit(1, "a", kDisk);
  submit(2, "a");
  load(1, kHold);
  EXPECT_EQ(end_turn(), RequestIds{2});
  EXPECT_EQ(queue_.wake_at(), kNever);
}

TEST_F(Admission, AWakeVisitsOnlyItsReasonAndSubjects) {
  for (std::uint64_t id = 1; id <= 5; ++id) submit(id, "a", WaitFor{WaitReason::session, 60 - 10 * id});
  submit(6, "a", WaitFor{WaitReason::slot_hold, 30});
  waits_.clear();
  wake_sessions(20, 40);
  EXPECT_EQ(end_turn(), (RequestIds{2, 3, 4})) << "the longest wait first";
}

TEST_F(Admission, EachReasonHasItsDeadline) {
  submit(1, "a", kDisk);
  submit(2, "a");
  submit(3, "b", kHold);
  submit(4, "c", kSession);
  EXPECT_EQ(queue_.wake_at(), now_ + 200ms);
  end_turn(200ms);
  EXPECT_EQ(refusals(), (Refusals{{4, Errc::unavailable}}));
  EXPECT_EQ(queue_.wake_at(), now_ + 4800ms);
  EXPECT_EQ(end_turn(4800ms), RequestIds{});
  EXPECT_EQ(refusals(), (Refusals{{1, Errc::unavailable}, {2, Errc::unavailable}}));
  EXPECT_EQ(queue_.wake_at(), kNever);
  load(1);
  submit(5, "a");
  EXPECT_EQ(end_turn(), RequestIds{5});
}

TEST_F(Admission, WaitingAgainDoesNotExtendTheDeadline) {
  submit(1, "a", kDisk);
  load(1, kDisk);
  end_turn(4s);
  load(1);
  EXPECT_EQ(end_turn(1s), RequestIds{});
  EXPECT_EQ(refusals(), (Refusals{{1, Errc::unavailable}}));
}

TEST_F(Admission, AFullQueueRefusesOnlyRequestsThatWouldWait) {
  share_.waiting.set(1);
  submit(1, "a", kHold);
  submit(2, "b", kDisk);
  submit(3, "c");
  EXPECT_EQ(refusals(), (Refusals{{2, Errc::overloaded}}));
  waits_.clear();
  queue_.release(WaitReason::slot_hold, now_, out_);
  submit(4, "b", kDisk);
  EXPECT_EQ(refusals(), Refusals{});
  EXPECT_EQ(end_turn(), (RequestIds{3, 1}));
}

TEST_F(Admission, WaitsForAChangeBorrowHalfOfTheNodesBacklog) {
  share_.waiting.set(2);
  share_.backlog->set_limit(1 << 20);
  for (std::uint64_t id = 1; id <= 100; ++id) submit(id, "a", WaitFor{WaitReason::change});
  EXPECT_EQ(refusals(), Refusals{});
  for (std::uint64_t id = 101; id <= 5'000; ++id) submit(id, "a", WaitFor{WaitReason::change});
  EXPECT_EQ(refusals().size(), 5'000 - queue_.count(WaitReason::change));
  EXPECT_LT(share_.backlog->used(), 600'000U);
  submit(9'000, "b", kDisk);
  EXPECT_EQ(queue_.count(WaitReason::disk), 1U);
}

TEST_F(Admission, TheNewestWaitOfTheLargestHolderGivesWayToAnotherSender) {
  share_.waiting.set(2);
  share_.backlog->set_limit(20'000);
  for (std::uint64_t id = 1; id <= 20; ++id) submit(id, "a", WaitFor{WaitReason::change});
  const std::uint64_t newest = 20 - refusals().size();
  sender_ = 7;
  submit(100, "b", WaitFor{WaitReason::change});
  EXPECT_EQ(refusals(), (Refusals{{newest, Errc::overloaded}}));
  sender_ = 0;
  submit(newest, "a");
  EXPECT_EQ(refusals(), (Refusals{{newest, Errc::overloaded}}));
}

TEST_F(Admission, ATurnResumesABoundedShareAndConnectionsTakeTurns) {
  submit(0, "a", kDisk);
  for (std::uint64_t id = 1; id <= 3000; ++id) submit(id, "a");
  submit(9000, "b", kDisk);
  load(0);
  load(9000);
  EXPECT_EQ(end_turn().size(), 1U + 2048 - 32) << "a request that has waited for the disk counts as 32";
  EXPECT_LE(queue_.wake_at(), now_);
  const RequestIds rest = end_turn();
  EXPECT_EQ(rest.front(), 9000U);
  EXPECT_EQ(rest.back(), 3000U);
}

TEST_F(Admission, RefusingEmptiesTheQueue) {
  submit(1, "a", kHold);
  submit(2, "a", kSession);
  submit(3, "a", kDisk);
  submit(4, "a");
  queue_.refuse_blocking("handover", out_);
  EXPECT_EQ(refusals(), (Refusals{{3, Errc::unavailable}, {4, Errc::unavailable}}));
  submit(5, "a", kDisk);
  wake_sessions(0, 0);
  queue_.refuse_all("deposed", out_);
  EXPECT_EQ(refusals(), (Refusals{{1, Errc::unavailable}, {2, Errc::unavailable}, {5, Errc::unavailable}}));
  EXPECT_EQ(queue_.wake_at(), kNever);
}

TEST_F(Admission, TheCostOfAGetDoesNotGrowWithTheNumberWaiting) {
  for (const WaitReason reason : {WaitReason::disk, WaitReason::slot_hold, WaitReason::session}) {
    for (std::uint64_t id = 1; id <= 1000; ++id) submit(id, std::to_string(id), WaitFor{reason, 100 + id});
    visits_ = 0;
    submit(2000, "cached");
    wake_sessions(1, 100);  // the log has grown, but not enough
    EXPECT_EQ(end_turn(), RequestIds{2000});
    EXPECT_EQ(visits_, 1);
    submit(2001, "cold", kDisk);
    load(2001);
    EXPECT_EQ(end_turn(), RequestIds{2001});
    EXPECT_EQ(visits_, 3);
    EXPECT_GT(queue_.wake_at(), now_);
    queue_.refuse_all("next reason", out_);
    EXPECT_EQ(refusals().size(), 1000U);
  }
}

}  // namespace
}  // namespace dkv::test
