// Leases, locks and waits against scripted nodes: what the client sends, and what it trusts.
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include "gateway/client/client.hpp"
#include "gateway/client/leases/renewer.hpp"
#include "tests/gateway/client/fake_node.hpp"

namespace dkv::test {
namespace {

using namespace std::chrono_literals;

class ClientLease : public ::testing::Test {
 protected:
  struct Seen {
    OpCode code;
    std::optional<rpc::Wait> wait;
    OnceId once;
    AckMode ack;
    std::chrono::nanoseconds at;
  };
  /// The code for the nth operation of a kind, from 0. Nothing: no reply.
  using Answer = std::function<std::optional<Errc>(const Seen&, std::size_t)>;

  ClientLease() {
    node_.set_topology(topology_of({&node_}));
    node_.set_script([this](const rpc::Request& request) { return serve(request); });
  }
  ~ClientLease() override { node_.stop(); }

  std::vector<std::string> serve(const rpc::Request& request) {
    const std::lock_guard lock(mutex_);
    std::vector<OperationResult> results;
    for (const Operation& operation : request.operations) {
      auto& all = seen_[operation.code];
      all.push_back({operation.code, request.wait ? std::optional(*request.wait) : std::nullopt,
                     OnceId{request.client_id, operation.number}, request.ack, client::boot_time()});
      const Answer& answer = answers_[operation.code];
      const auto code = answer ? answer(all.back(), all.size() - 1) : Errc::ok;
      if (!code) return {};
      OperationResult& result = results.emplace_back();
      result.code = *code;
      result.version = {Epoch{1}, Seq{7}};
      if (operation.code == OpCode::lease_grant)
        result.value = to_string(LeaseId{SlotId{5}, {Epoch{1}, Seq{all.size()}}, operation.ttl.ms});
    }
    return {rpc::encode(rpc::Reply{request.request_id, std::move(results)})};
  }

  void on(OpCode code, Answer answer) {
    const std::lock_guard lock(mutex_);
    answers_[code] = std::move(answer);
  }
  void always(OpCode code, std::optional<Errc> answer) {
    on(code, [=](const Seen&, std::size_t) { return answer; });
  }
  std::vector<Seen> seen(OpCode code) {
    const std::lock_guard lock(mutex_);
    return seen_[code];
  }
  static bool comes_true(const std::function<bool()>& condition) {
    for (int i = 0; i < 6000 && !condition(); ++i) std::this_thread::sleep_for(10ms);
    return condition();
  }

  FakeNode node_;
  Client client_{{.seeds = {node_.endpoint()}, .deadline = 60s, .ack = AckMode::local, .max_in_flight = 8}};
  std::mutex mutex_;
  std::map<OpCode, Answer> answers_;
  std::map<OpCode, std::vector<Seen>> seen_;
};

TEST_F(ClientLease, CountsFromSendingARenewalAndNeedsItsCommit) {  // L3
  on(OpCode::lease_renew, [](const Seen&, std::size_t nth) { return nth == 0 ? Errc::ok : Errc::disk_full; });
  const auto lease = client_.lease(2s);
  ASSERT_TRUE(lease);
  const auto granted_at = lease->renewed_at();
  ASSERT_TRUE(comes_true([&] { return lease->renewed_at() > granted_at && !lease->alive(); }));
  const Seen renewal = seen(OpCode::lease_renew).front();
  EXPECT_LT(lease->renewed_at(), renewal.at);
  EXPECT_EQ(renewal.ack, AckMode::committed);
  EXPECT_FALSE(renewal.once);
  EXPECT_FALSE(lease->has_ended());
  always(OpCode::lease_renew, Errc::lease_ended);
  EXPECT_TRUE(comes_true([&] { return lease->has_ended(); }));
}

TEST_F(ClientLease, IsRevokedOnceAlsoAfterItsClientIsGone) {
  {
    auto lease = client_.lease(1h);
    auto other = client_.lease(1h);
    ASSERT_TRUE(lease && other);
    client_ = Client({.seeds = {node_.endpoint()}});
    *lease = std::move(*other);
    EXPECT_EQ(seen(OpCode::lease_revoke).size(), 1U);
    EXPECT_TRUE(lease->alive());
  }
  EXPECT_EQ(seen(OpCode::lease_revoke).size(), 2U);
}

TEST_F(ClientLease, AWaitingPutKeepsItsKeyAndItsTimeWaited) {  // K2, K3
  on(OpCode::put, [](const Seen&, std::size_t nth) {
    std::this_thread::sleep_for(5ms);
    return std::array{Errc::repeat, Errc::unavailable, Errc::unknown_outcome, Errc::repeat, Errc::ok}.at(nth);
  });
  const auto lock = client_.lock("k", {.ttl = 1h});
  ASSERT_TRUE(lock) << lock.error().message;
  const auto puts = seen(OpCode::put);
  ASSERT_EQ(puts.size(), 5U);
  EXPECT_TRUE(puts.front().once);
  for (std::size_t i = 1; i < puts.size(); ++i) {
    EXPECT_EQ(puts[i].once, puts.front().once);
    EXPECT_GT(puts[i].wait->waited_ms, puts[i - 1].wait->waited_ms);
    EXPECT_EQ(puts[i].wait->wait_ms, rpc::kMaxWaitMs);
    EXPECT_EQ(puts[i].ack, AckMode::committed);
  }
}

TEST_F(ClientLease, AWaiterThatGivesUpRevokesItsLease) {  // K2
  always(OpCode::put, Errc::condition_failed);
  EXPECT_EQ(client_.lock("k", {.timeout = 0ms}).error().code, Errc::condition_failed);
  EXPECT_EQ(seen(OpCode::lease_revoke).size(), 1U);

  on(OpCode::put, [](const Seen& put, std::size_t) {
    return put.wait->withdraws ? std::optional(Errc::repeat) : std::nullopt;
  });
  const auto has_arrived = [&] { return seen(OpCode::put).size() > 1; };
  EXPECT_EQ(client_.lock("k", {.is_cancelled = has_arrived}).error().code, Errc::aborted);
  EXPECT_TRUE(seen(OpCode::put).back().wait->withdraws);
  EXPECT_EQ(seen(OpCode::lease_revoke).size(), 2U);
}

TEST_F(ClientLease, AWaiterWhoseLeaseHasEndedQueuesAgain) {
  on(OpCode::put, [](const Seen&, std::size_t nth) { return nth == 0 ? Errc::lease_ended : Errc::ok; });
  const auto lock = client_.lock("k", {.ttl = 1h});
  ASSERT_TRUE(lock);
  EXPECT_EQ(lock->lease().id().version.seq, Seq{2});
}

TEST_F(ClientLease, ARefusalLosesTheLockAndRunsItsCallback) {
  for (const OpCode refused : {OpCode::lease_renew, OpCode::get}) {
    always(OpCode::get, std::nullopt);
    always(OpCode::lease_renew, Errc::ok);
    always(refused, Errc::forbidden);
    const auto lock = client_.lock("k", {.ttl = 5s});
    ASSERT_TRUE(lock);
    std::atomic<bool> was_told = false;
    const std::stop_callback tell(lock->stop_token(), [&] { was_told = true; });
    ASSERT_TRUE(comes_true([&] { return was_told.load(); }));
    EXPECT_EQ(lock->loss()->code, Errc::forbidden);
  }
}

TEST_F(ClientLease, ALockIsLostAlthoughNobodyAskedBeforeTheNextRenewal) {  // L3
  client::LeaseState state({SlotId{5}, {}, 100'000}, client::boot_time() - 61s);
  state.become_lock("k", {});
  state.on_renewal({}, client::boot_time());
  EXPECT_TRUE(state.alive());
  EXPECT_FALSE(state.held());
}

TEST_F(ClientLease, OnlyAnUpdateOfItsOwnChangesAHeldKey) {
  const LeaseId id{SlotId{5}, {Epoch{1}, Seq{1}}, 3'600'000};
  const Position token{Epoch{1}, Seq{2}};
  const auto keeps_lock = [&](Errc update, const std::string& lease) {
    client::LeaseState state(id, client::boot_time());
    state.become_lock("k", token);
    state.begin_update();
    state.on_update(OperationResult::failed(update, ""));
    OperationResult found;
    found.version = {Epoch{1}, Seq{3}};
    found.lease_id = std::make_shared<const std::string>(lease);
    state.on_read(found, token);
    return state.held() && state.version() == found.version;
  };
  EXPECT_TRUE(keeps_lock(Errc::unknown_outcome, to_string(id)));
  EXPECT_FALSE(keeps_lock(Errc::unknown_outcome, ""));
  EXPECT_FALSE(keeps_lock(Errc::unavailable, to_string(id)));
}

TEST_F(ClientLease, NeitherAForkedChildNorAMovedFromLockHoldsIt) {
  auto lock = client_.lock("k", {.ttl = 1h});
  ASSERT_TRUE(lock);
  const pid_t child = ::fork();
  if (child == 0) ::_exit(lock->held() ? 1 : 0);
  int status = -1;
  ::waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
  const Lock moved = std::move(*lock);
  EXPECT_TRUE(moved.held());
  EXPECT_FALSE(lock->held());
}

TEST_F(ClientLease, AForkedChildHasItsOwnIdentityAndLeavesTheLockAlone) {
#if defined(__SANITIZE_THREAD__) || defined(__SANITIZE_ADDRESS__)
  GTEST_SKIP() << "the sanitizers do not support threads in the child of a threaded process";
#endif
  CallOptions once;
  once.exactly_once = true;
  auto lock = client_.lock("k", {.ttl = 1h});
  ASSERT_TRUE(lock);
  const pid_t child = ::fork();
  if (child == 0) {
    ::alarm(60);
    { const Lock inherited = std::move(*lock); }
    const bool has_written = Client(std::move(client_)).put("n", "v", {}, {}, once).has_value();
    ::_exit(has_written ? 0 : 1);
  }
  int status = -1;
  ::waitpid(child, &status, 0);
  ASSERT_EQ(status, 0);
  const OnceId of_child = seen(OpCode::put).back().once;
  ASSERT_TRUE(client_.put("n", "v", {}, {}, once));
  EXPECT_NE(seen(OpCode::put).back().once.client_id, of_child.client_id);
  EXPECT_TRUE(seen(OpCode::lease_revoke).empty());
  EXPECT_TRUE(lock->held());
}

TEST_F(ClientLease, AClientAndItsThreadFollowEachOtherToNewNodes) {
  const auto is_renewed = [&] {
    const std::size_t before = seen(OpCode::lease_renew).size();
    return comes_true([&] { return seen(OpCode::lease_renew).size() > before; });
  };
  const auto redirect = [&](FakeNode& from, FakeNode& to, std::uint64_t version) {
    to.set_script([this](const rpc::Request& request) { return serve(request); });
    for (FakeNode* node : {&from, &to}) node->set_topology(topology_of({&to}, version));
    from.set_script(
        [](const rpc::Request& request) { return std::vector{refuse_all(request, Errc::unavailable)}; });
  };
  FakeNode second;
  FakeNode third;
  auto lease = client_.lease(2s);
  ASSERT_TRUE(lease && is_renewed() && lease->revoke());
  redirect(node_, second, 2);
  ASSERT_TRUE(client_.put("k", "v"));
  node_.stop();
  lease = client_.lease(2s);
  ASSERT_TRUE(lease && is_renewed());
  redirect(second, third, 3);
  ASSERT_TRUE(comes_true([&] { return third.requests() > 0; }));
  second.stop();
  EXPECT_TRUE(lease->revoke());
}

TEST_F(ClientLease, AnUnknownOutcomeAdvisesOnlyAKeyThatTheCallerHas) {
  on(OpCode::put,
     [](const Seen&, std::size_t nth) { return nth % 2 == 0 ? Errc::unknown_outcome : Errc::disk_full; });
  const auto done = client_.transact([](dkv::Transaction& txn) -> Result<void> {
    txn.put("k", "v");
    return {};
  });
  EXPECT_TRUE(done.error().message.ends_with("read the key before retrying")) << done.error().message;
  CallOptions named;
  named.once = OnceId::of("order-17");
  EXPECT_TRUE(client_.put("k", "v", {}, {}, named).error().message.ends_with("the same idempotency key"));
}

TEST_F(ClientLease, AnUnknownOutcomeIsStatedOnce) {
  const std::string said = "the write may or may not have been applied: stepping down";
  node_.set_script([this, said](const rpc::Request& request) {
    const Error error =
        node_.requests() <= 2 ? Error{Errc::unknown_outcome, said} : Error{Errc::disk_full, "no space"};
    return std::vector{rpc::encode(rpc::Reply{request.request_id, error})};
  });
  CallOptions named;
  named.once = OnceId::of("order-17");
  for (const bool has_key : {false, true}) {
    const Error error = client_.put("k", "v", {}, {}, has_key ? named : CallOptions{}).error();
    EXPECT_EQ(error.code, Errc::unknown_outcome);
    EXPECT_NE(error.message.find("have been applied"), std::string::npos) << error.message;
    EXPECT_EQ(error.message.find("have been applied"), error.message.rfind("have been applied"))
        << error.message;
    EXPECT_EQ(error.message.ends_with("; retry with the same idempotency key"), has_key);
  }
}

TEST_F(ClientLease, WaitsNeitherDelayOtherCallsNorLetThemReleaseTheirOutcome) {  // R27
  on(OpCode::put,
     [](const Seen& put, std::size_t) { return put.wait ? std::nullopt : std::optional(Errc::ok); });
  CallOptions waiting;
  waiting.wait = 1h;
  const Operation take{OpCode::put, "k", "v", false, {Condition::Kind::missing}};
  for (int i = 0; i < 20; ++i) client_.submit({&take, 1}, waiting);
  CallOptions idempotent;
  idempotent.exactly_once = true;
  const std::vector<Operation> puts(512, {OpCode::put, "k", "v"});
  for (int i = 0; i < 3; ++i) EXPECT_EQ(client_.execute(puts, idempotent).back().code, Errc::ok);
  ASSERT_FALSE(node_.releases().empty());
  for (const Release& release : node_.releases()) EXPECT_EQ(release.end, release.first);
  EXPECT_FALSE(client_.wait_any(0ms));
}

TEST_F(ClientLease, AWaitOutlastsTheDeadlineAndItsConnection) {
  always(OpCode::get, std::nullopt);
  Client hasty({.seeds = {node_.endpoint()}, .deadline = 50ms});
  ASSERT_TRUE(comes_true([&] { return hasty.topology().has_value(); }));
  CallOptions waiting;
  waiting.wait = 1h;
  const Operation get{OpCode::get, "k", {}};
  hasty.submit({&get, 1}, waiting);
  ASSERT_TRUE(comes_true([&] { return !hasty.wait_any(60ms) && !seen(OpCode::get).empty(); }));
  node_.stop();
  always(OpCode::get, Errc::ok);
  node_.start();
  const auto woken = hasty.wait_any(60s);
  ASSERT_TRUE(woken);
  EXPECT_EQ(woken->results.front().code, Errc::ok);
}

TEST_F(ClientLease, TheCallersDeadlineEndsWaitsUntilTheFirstAnswer) {
  node_.stop();
  Client hasty({.seeds = {node_.endpoint()}, .deadline = 50ms});
  EXPECT_EQ(hasty.wait("k", {}, 1h).error().code, Errc::unavailable);
  EXPECT_EQ(hasty.wait_prefix("p/", {}, 1h).error().code, Errc::unavailable);
  EXPECT_EQ(hasty.lock("k").error().code, Errc::unavailable);
}

TEST_F(ClientLease, WithoutADeadlineWaitsSayThatTheyGoOn) {
  node_.stop();
  std::atomic<int> reports = 0;
  const ClientOptions options{.seeds = {node_.endpoint()}, .on_no_cluster = [&](const Error&) { ++reports; }};
  const std::jthread reader([&] { EXPECT_TRUE(Client(options).wait("k", {}, 1h)); });
  const std::jthread locker([&] { EXPECT_TRUE(Client(options).lock("k")); });
  EXPECT_TRUE(comes_true([&] { return reports == 2; }));
  node_.start();
}

TEST_F(ClientLease, OnlyASingleOperationWaits) {
  CallOptions waiting;
  waiting.wait = 1h;
  const std::vector<Operation> gets(2, {OpCode::get, "k", {}});
  EXPECT_EQ(client_.execute(gets, waiting).front().code, Errc::bad_request);
  EXPECT_EQ(client_.execute_atomically({gets.data(), 1}, waiting).front().code, Errc::bad_request);
}

}  // namespace
}  // namespace dkv::test
