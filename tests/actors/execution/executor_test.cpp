// The executor alone: what it gives to the journal, and what its replies depend on.
#include "actors/execution/executor.hpp"

#include "messages/reserved/keys.hpp"
#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

/// Describes each append, such as "put a" or "[put type, put a]".
class RecordingJournal final : public Journal {
 public:
  explicit RecordingJournal(PrimaryState& state) : state_(state) {}

  std::optional<Error> backpressure() const override { return refusal; }
  void append(const Event& event, Effects&) override { appends.push_back(apply(event)); }
  void append_atomically(std::span<const Event> events, Effects&) override {
    std::string text;
    for (const Event& event : events) text += (text.empty() ? "[" : ", ") + apply(event);
    if (!text.empty()) appends.push_back(text + "]");
  }

  std::optional<Error> refusal;
  std::vector<std::string> appends;

 private:
  std::string apply(const Event& event) {
    ++state_.head.seq.value;
    state_.copy.apply(event, state_.head);
    const std::string_view reserved = is_type_key(event.key) ? "type" : "outcome";
    return std::string(event.type == EventType::put ? "put " : "delete ")
        .append(is_reserved(event.key) ? reserved : event.key);
  }

  PrimaryState& state_;
};

class ExecutorTest : public testing::Test {
 protected:
  using Appends = std::vector<std::string>;

  static rpc::Request each(std::vector<Operation> operations) {
    rpc::Request request;
    request.operations = std::move(operations);
    return request;
  }
  static rpc::Request atomic(std::vector<Operation> operations, OnceId id = {}) {
    rpc::Request request = each(std::move(operations));
    request.atomic = true;
    request.client_id = id.client_id;
    request.number = id.number;
    return request;
  }
  static const OperationResult& result(const Response& response, std::size_t index) {
    return std::get<std::vector<OperationResult>>(response.reply.body).at(index);
  }
  Response run(const rpc::Request& request) {
    journal_.appends.clear();
    return executor_.execute(request, now_, out_);
  }

  static constexpr Operation kPutA{OpCode::put, "a", "1"};
  static constexpr Operation kTypedPutA{
      .code = OpCode::put, .key = "a", .value = "1", .content_type = "text/plain"};
  static constexpr Operation kFailingPut{
      .code = OpCode::put, .key = "b", .value = "1", .condition = {Condition::Kind::exists}};

  TopologyPtr topology_ = one_shard();
  PrimaryState state_{.self = kPrimary,
                      .copy = inheritance().copy,
                      .topology = topology_,
                      .shard = &topology_->shards.front(),
                      .head = {Epoch{1}, Seq{1}},
                      .epoch = Epoch{1},
                      .epoch_start = Seq{1}};
  RecordingJournal journal_{state_};
  Executor executor_{state_, journal_, {.max_value_bytes = 100, .keep_outcomes = 60s}};
  TimePoint now_ = TimePoint{} + 1000s;
  Effects out_;
};

TEST_F(ExecutorTest, AppendsIndependentOperationsSeparately) {
  const Response response = run(each({kPutA, kFailingPut, {OpCode::remove, "a", ""}}));
  EXPECT_EQ(journal_.appends, (Appends{"put a", "delete a"}));
  EXPECT_EQ(response.depends_on, state_.head.seq);
  EXPECT_TRUE(response.has_writes);
}

TEST_F(ExecutorTest, KeepsAContentTypeWithItsValue) {
  EXPECT_EQ(result(run(each({kTypedPutA})), 0).version, (Position{Epoch{1}, Seq{3}}));
  EXPECT_EQ(journal_.appends, Appends{"[put type, put a]"});
  run(each({{OpCode::touch, "a", ""}, kPutA}));
  EXPECT_EQ(journal_.appends, (Appends{"[put type, put a]", "put a", "delete type"}));
}

TEST_F(ExecutorTest, ABatchReadsTheContentTypesOfItsOwnWrites) {
  const Operation read{.code = OpCode::get, .key = "a", .value = "", .tells_type = true};
  const Response response = run(atomic({kTypedPutA, {OpCode::touch, "a", ""}, read, kPutA, read}));
  ASSERT_NE(result(response, 2).content_type, nullptr);
  EXPECT_EQ(*result(response, 2).content_type, "text/plain");
  EXPECT_EQ(result(response, 4).content_type, nullptr);
  EXPECT_EQ(journal_.appends, Appends{"[put type, put a, put type, put a, put a, delete type]"});
}

TEST_F(ExecutorTest, AnAbortedBatchLogsOnlyExpiryAndItsOutcome) {
  run(each({{.code = OpCode::put, .key = "b", .value = "1", .ttl = {Ttl::Kind::limited, 5}}}));
  now_ += 5ms;
  const Response response = run(atomic({kPutA, kFailingPut, kPutA}, {7, 1}));
  EXPECT_EQ(journal_.appends, (Appends{"delete b", "[put outcome]"}));
  EXPECT_EQ(result(response, 0).code, Errc::aborted);
  EXPECT_EQ(result(response, 1).code, Errc::condition_failed);
  EXPECT_EQ(result(response, 2).code, Errc::aborted);
  EXPECT_EQ(response.depends_on, state_.head.seq);
}

TEST_F(ExecutorTest, AnAbortedBatchDoesNotWaitForItsDiscardedWrites) {
  EXPECT_LE(run(atomic({kPutA, kFailingPut})).depends_on, state_.head.seq);
  EXPECT_EQ(journal_.appends, Appends{});
  EXPECT_EQ(result(run(each({{OpCode::get, "a", ""}})), 0).code, Errc::not_found);
}

TEST_F(ExecutorTest, UnderBackpressureRefusesOnlyBatchesThatWouldWrite) {
  run(atomic({kPutA}, {7, 1}));
  journal_.refusal = Error{Errc::overloaded, ""};
  EXPECT_TRUE(executor_.refuse_batch(atomic({kPutA}, {7, 2}), now_));
  EXPECT_FALSE(executor_.refuse_batch(atomic({kPutA}, {7, 1}), now_));
  EXPECT_FALSE(executor_.refuse_batch(atomic({{OpCode::get, "a", ""}}), now_));
}

}  // namespace
}  // namespace dkv::test
