// A primary's checkpoints, and how they slow its writers.
#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

class SmallShard : public Shard {
 protected:
  static constexpr std::size_t kFreeze = 2000;
  SmallShard() : Shard({kFreeze, 1 << 20, 6000}, {16 << 20, 4000}) {}
};

TEST_F(SmallShard, CheckpointsOnlyWhatIsCommitted) {
  serve();
  std::vector<Position> appended;
  for (int i = 0; i < 8; ++i) {
    ask(put("key-" + std::to_string(i), std::string(300, 'x')));
    world_.pass(CommitQueue::kMaxHoldTime);
    appended.push_back(world_.said<AppendFrame>().last);
  }
  EXPECT_FALSE(world_.has_said<WriteCheckpoint>());
  world_.tell(Durable{appended.back()});
  const auto checkpoint = world_.said<WriteCheckpoint>();
  EXPECT_LE(checkpoint.applied, appended.back());
  Position newest;
  for (auto at = checkpoint.memtable->seek(); !at.at_end(); at.next())
    newest = std::max(newest, at.record().version);
  EXPECT_EQ(newest, checkpoint.applied);
  while (world_.has_said<ClientReply>()) world_.said<ClientReply>();
  world_.tell(CheckpointWritten{checkpoint.applied});
  EXPECT_FALSE(world_.has_said<DiscardMemtable>());
  // Written, the frozen records are still read; the next checkpoint has them freed elsewhere.
  ask(get("key-0"));
  EXPECT_EQ(result_of(world_.said<ClientReply>()).value, std::string(300, 'x'));
  std::optional<WriteCheckpoint> next;
  for (int i = 0; !next && i < 8; ++i) {
    ask(put("key-" + std::to_string(i), std::string(300, 'y')));
    world_.tell(Durable{world_.said<AppendFrame>().last});
    world_.said<ClientReply>();
    if (world_.has_said<WriteCheckpoint>()) next = world_.said<WriteCheckpoint>();
  }
  ASSERT_TRUE(next.has_value());
  world_.tell(CheckpointWritten{next->applied});
  EXPECT_EQ(world_.said<DiscardMemtable>().memtable, checkpoint.memtable);
}

TEST_F(SmallShard, RefusesWritesRatherThanGrow) {
  serve();
  bool overloaded = false;
  for (int i = 0; i < 40; ++i) {
    ask(put("key-" + std::to_string(i), std::string(300, 'x')));
    if (!world_.has_said<ClientReply>()) continue;
    overloaded = result_of(world_.said<ClientReply>()).code == Errc::overloaded;
  }
  EXPECT_TRUE(overloaded);
  ask(get("key-39"));  // not written; reads go on
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::not_found);
}

/// Its first checkpoint has taken a second; the next one is under way.
class CheckpointingShard : public SmallShard {
 protected:
  void SetUp() override {
    serve();
    const auto first = write_until_checkpoint();
    world_.pass(1s);
    world_.tell(CheckpointWritten{first.applied});
    under_way_ = write_until_checkpoint();
    began_ = world_.now();
    world_.forget();
  }

  WriteCheckpoint write_until_checkpoint() {
    for (int i = 0; i < 20 && !world_.has_said<WriteCheckpoint>(); ++i) write();
    return world_.said<WriteCheckpoint>();
  }

  /// Another key's record of `bytes`, up to its being durable.
  void write(std::size_t bytes = 100) {
    rpc::Request request = put("key-" + std::to_string(++writes_), std::string(bytes, 'x'));
    request.request_id = static_cast<std::uint64_t>(writes_);
    ask(std::move(request));
    if (world_.has_said<AppendFrame>()) world_.tell(Durable{world_.said<AppendFrame>().last});
  }

  /// Writes, and waits for the answer.
  ClientReply write_and_wait() {
    write();
    for (int ms = 0; !world_.has_said<ClientReply>() && ms < 5000; ++ms) world_.pass(1ms);
    return world_.said<ClientReply>();
  }

  WriteCheckpoint under_way_;
  TimePoint began_;
  int writes_ = 0;
};

TEST_F(CheckpointingShard, SlowsItsWritersDownSoThatNoneIsRefused) {
  Duration slowest{};
  for (TimePoint before = world_.now(); before < began_ + 1500ms; before = world_.now()) {
    ASSERT_EQ(result_of(write_and_wait()).code, Errc::ok) << (world_.now() - began_) / 1ms << " ms";
    slowest = std::max(slowest, world_.now() - before);
    if (world_.now() == before) world_.pass(1ms);
  }
  EXPECT_LE(slowest, 1s);
}

TEST_F(CheckpointingShard, AnswersAWriteWhenItsShareOfTheTimeHasPassed) {
  write(1500);  // more than a quarter of the room
  world_.pass(200ms);
  EXPECT_FALSE(world_.has_said<ClientReply>());
  EXPECT_FALSE(shard_.is_idle());
  ask(get("key-" + std::to_string(writes_)));  // committed all the same
  EXPECT_EQ(result_of(world_.said<ClientReply>()).value.size(), 1500U);
  for (int i = 0; i < 30; ++i) world_.pass(10ms);
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);
  EXPECT_TRUE(shard_.is_idle());
}

TEST_F(CheckpointingShard, AnswersAllInTheirOrderOnceTheCheckpointIsThrough) {
  for (int i = 0; i < 5; ++i) write();
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(CheckpointWritten{under_way_.applied});
  for (int i = 4; i >= 0; --i) {
    const auto reply = world_.said<ClientReply>();
    EXPECT_EQ(result_of(reply).code, Errc::ok);
    EXPECT_EQ(reply.call->reply.request_id, static_cast<std::uint64_t>(writes_ - i));
  }
  EXPECT_EQ(result_of(write_and_wait()).code, Errc::ok);
}

TEST_F(CheckpointingShard, RefusesWritersWhoDoNotWaitRatherThanGrow) {
  std::size_t taken = 0;
  for (int i = 0; i < 60; ++i) write();
  while (world_.has_said<ClientReply>()) {
    EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::overloaded);
    ++taken;
  }
  EXPECT_GT(taken, 0U);
  world_.tell(CheckpointWritten{under_way_.applied});
  for (; world_.has_said<ClientReply>(); ++taken)
    EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);
  EXPECT_EQ(taken, 60U);
}

TEST_F(CheckpointingShard, KeepsALateAnswerWithoutALease) {  // R7
  write();
  shard_.set_lease(world_.now());
  world_.pass(2s);
  world_.end_turn();
  EXPECT_FALSE(world_.has_said<ClientReply>());
  EXPECT_GT(shard_.wake_at(), world_.now());  // nor is it woken over and over for it
  shard_.set_lease(kNever);
  world_.end_turn();
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);
}

TEST_F(CheckpointingShard, DoesNotKnowWhatBecomesOfALateAnswerWhenItStepsDown) {
  write();
  Effects out;
  shard_.step_down("another is primary", out);
  ASSERT_EQ(out.sends.size(), 1U);
  EXPECT_EQ(error_of(std::get<ClientReply>(out.sends[0].second)), Errc::unknown_outcome);
}

TEST_F(SmallShard, RetriesACheckpointThatFailed) {
  serve();
  for (int i = 0; i < 8; ++i) {
    ask(put("key-" + std::to_string(i), std::string(300, 'x')));
    world_.tell(Durable{world_.said<AppendFrame>().last});
  }
  const auto first = world_.said<WriteCheckpoint>();
  world_.tell(CheckpointFailed{{Errc::disk_full, "no room"}});
  EXPECT_FALSE(world_.has_said<WriteCheckpoint>());
  world_.pass(2s);
  EXPECT_EQ(world_.said<WriteCheckpoint>().applied, first.applied);
}

TEST_F(SmallShard, StopsWhenItsStoreKeepsFailingSoThatAReplicaCanLead) {
  serve();
  for (int i = 0; i < 8; ++i) {
    ask(put("key-" + std::to_string(i), std::string(300, 'x')));
    world_.tell(Durable{world_.said<AppendFrame>().last});
  }
  const Error error{Errc::io_error, "store: cannot commit: Input/output error"};
  world_.tell(CheckpointFailed{error});
  world_.pass(2s);
  world_.tell(CheckpointFailed{error});
  EXPECT_FALSE(shard_.has_failed()) << "one error may have been the only one";
  world_.pass(2s);
  world_.tell(CheckpointFailed{error});
  EXPECT_TRUE(shard_.has_failed());
  world_.tell(StatusQuery{1});
  const auto status = world_.said<StatusReport>().status;
  EXPECT_EQ(status.state, "failed");
  EXPECT_FALSE(status.ready);
  EXPECT_EQ(status.problem, error.message);
}

TEST_F(SmallShard, StopsAtOnceWhenItsStoreCannotBeOpenedAgain) {
  serve();
  world_.tell(CheckpointFailed{{Errc::unavailable, "store: after an error it cannot be opened again"}});
  EXPECT_TRUE(shard_.has_failed());
}

TEST_F(SmallShard, SaysThatTheDiskIsFullWhenThatKeepsItFromCheckpoints) {
  serve();
  Errc code = Errc::ok;
  for (int i = 0; i < 40; ++i) {
    ask(put("key-" + std::to_string(i), std::string(300, 'x')));
    if (world_.has_said<AppendFrame>()) world_.tell(Durable{world_.said<AppendFrame>().last});
    code = result_of(world_.said<ClientReply>()).code;
    if (!world_.has_said<WriteCheckpoint>()) continue;
    world_.said<WriteCheckpoint>();
    world_.tell(CheckpointFailed{{Errc::disk_full, "no room"}});
    EXPECT_TRUE(world_.said<TrimLog>().disk_is_full);  // what the log can spare helps the store
  }
  EXPECT_EQ(code, Errc::disk_full);
  world_.pass(2s);
  world_.tell(CheckpointWritten{world_.said<WriteCheckpoint>().applied});
  ask(put("key", "value"));
  EXPECT_TRUE(world_.has_said<AppendFrame>());
}

}  // namespace
}  // namespace dkv::test
