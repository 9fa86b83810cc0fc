// What a primary answers to writes that have a condition.
#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

class ConditionalShard : public Shard {
 protected:
  using Kind = Condition::Kind;

  explicit ConditionalShard(std::shared_ptr<Store> store = std::make_shared<MemoryStore>())
      : Shard({}, {}, {}, std::move(store)) {}
  void SetUp() override { serve(); }

  void ask_for(OpCode code, Condition condition, AckMode ack = AckMode::committed) {
    Operation operation{code, "k", {}};
    operation.condition = condition;
    operation.amount = 1;
    rpc::Request request;
    request.operations = {operation};
    request.ack = ack;
    ask(std::move(request));
  }
  /// What it is told, all being durable at once.
  OperationResult told(OpCode code, Condition condition) {
    ask_for(code, condition);
    if (world_.has_said<AppendFrame>()) world_.tell(Durable{appended().last});
    return result_of(world_.said<ClientReply>());
  }
};

TEST_F(ConditionalShard, TouchesAndIncrementsOnlyWhatIsAsItWasAskedFor) {
  for (const OpCode code : {OpCode::touch, OpCode::increment}) {
    EXPECT_EQ(told(code, {Kind::exists}).code, Errc::condition_failed);
    EXPECT_EQ(told(code, {Kind::version, {Epoch{1}, Seq{1}}}).version, Position{});
  }
  EXPECT_EQ(told(OpCode::touch, {Kind::missing}).code, Errc::bad_request);
  const OperationResult created = told(OpCode::increment, {Kind::missing});
  EXPECT_EQ(created.value, "1");
  EXPECT_EQ(told(OpCode::increment, {Kind::missing}).version, created.version);
  const OperationResult touched = told(OpCode::touch, {Kind::version, created.version});
  EXPECT_EQ(touched.code, Errc::ok);
  for (const OpCode code : {OpCode::touch, OpCode::increment}) {
    const OperationResult refused = told(code, {Kind::version, created.version});
    EXPECT_EQ(refused.code, Errc::condition_failed);
    EXPECT_EQ(refused.version, touched.version);
  }
  EXPECT_EQ(told(OpCode::increment, {Kind::version, touched.version}).value, "2");
}

TEST_F(ConditionalShard, TellsOfAFailedOneWhenWhatItSawIsCommitted) {
  ask(put("k", "1"));
  for (const AckMode ack : {AckMode::committed, AckMode::local}) {
    ask_for(OpCode::increment, {Kind::missing}, ack);
    ask_for(OpCode::touch, {Kind::version, {Epoch{1}, Seq{99}}}, ack);
  }
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(Durable{appended().last});
  world_.said<ClientReply>();
  for (int i = 0; i < 4; ++i) EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::condition_failed);
}

/// All of its records fail their checksums.
class UnreadableStore : public MemoryStore {
 public:
  Result<std::optional<RecordHead>> head_of(std::string_view, Check check) override {
    if (check == Check::record) return Error{Errc::corrupt, "wrong checksum"};
    return std::optional(RecordHead{{Epoch{1}, Seq{1}}, 0});
  }
};
class ConditionalShardThatIsDamaged : public ConditionalShard {
 protected:
  ConditionalShardThatIsDamaged() : ConditionalShard(std::make_shared<UnreadableStore>()) {}
};

TEST_F(ConditionalShardThatIsDamaged, DecidesNothingByARecordThatItCannotRead) {
  for (const OpCode code : {OpCode::touch, OpCode::increment})
    EXPECT_EQ(told(code, {Kind::exists}).code, Errc::corrupt);
}

}  // namespace
}  // namespace dkv::test
