#include "actors/primary/commit_queue.hpp"

#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

class PendingMessages : public ::testing::Test {
 protected:
  PendingMessages() { queue_.begin_epoch(Epoch{1}, {}, out_); }

  /// It depends on the first event, and answers the shard with its name's number.
  void post(Topic topic, char name, bool needs_lease = true) {
    PendingMessage message{.topic = topic,
                           .depends_on = Seq{1},
                           .needs_lease = needs_lease,
                           .answers = request_from(name),
                           .bytes = 10};
    message.send = [this, name](TimePoint, Effects&) { sent_ += name; };
    message.fail = [this, name](const std::string&, Effects&) { failed_ += name; };
    queue_.post(std::move(message));
  }
  static PendingMessage::Request request_from(char name) {
    return {{kReplicaNode, Role::member, ShardId{static_cast<unsigned char>(name)}}, 1, 1};
  }
  void commit() {
    queue_.on_durable(state_.head);
    queue_.advance(state_.head.seq, state_.head.seq, {}, out_);
  }
  std::string send(Topic topic, bool has_lease) {
    queue_.send_committed(topic, has_lease, {}, out_);
    return std::exchange(sent_, {});
  }

  PrimaryState state_{kPrimary, inheritance().copy, one_shard()};
  PrimaryOptions options_;
  ReplyQueue replies_{kPrimaryNode};
  ChangeFeed changes_{kPrimary, 0, {}};
  CommitQueue queue_{state_, options_, replies_, changes_, {}, {}};
  Effects out_;
  std::string sent_;
  std::string failed_;
};

class StalledCommit : public Shard {
 protected:
  /// Whether the primary still counts as making progress `later`, if one put never commits.
  bool moves_after(std::size_t value_bytes, Duration later) {
    serve();
    ask(put("key", std::string(value_bytes, 'v')));
    return shard_.moves(world_.now() + later);
  }
};

TEST_F(StalledCommit, ASmallFrameGetsHalfASecond) { EXPECT_FALSE(moves_after(100'000, 600ms)); }
TEST_F(StalledCommit, TheLargestValueGetsTimeForItsBytes) {
  EXPECT_TRUE(moves_after(kMaxValueBytes, 1900ms));
}
TEST_F(StalledCommit, EvenTheLargestValueHasALimit) { EXPECT_FALSE(moves_after(kMaxValueBytes, 2100ms)); }

TEST_F(PendingMessages, WaitForTheirCommitAndTheLease) {  // R7, R17
  post(Topic::backup, 'a');
  post(Topic::backup, 'b', false);
  post(Topic::backup, 'c');
  EXPECT_EQ(send(Topic::backup, true), "");
  commit();
  EXPECT_EQ(send(Topic::backup, false), "b");
  EXPECT_EQ(queue_.unsent_bytes(), 20U);
  EXPECT_EQ(send(Topic::backup, true), "ac");
  EXPECT_EQ(queue_.unsent_bytes(), 0U);
}

TEST_F(PendingMessages, AreCancelledOrFailedOnlyWithinTheirTopic) {
  post(Topic::migration, 'a');
  post(Topic::migration, 'b');
  post(Topic::snapshot, 'a');
  queue_.cancel(Topic::migration, request_from('a').from.shard);
  EXPECT_FALSE(queue_.has_answer_to(Topic::migration, request_from('a')));
  EXPECT_TRUE(queue_.has_answer_to(Topic::snapshot, request_from('a')));
  queue_.fail(Topic::migration, "reason", out_);
  EXPECT_EQ(failed_, "b");
  EXPECT_EQ(queue_.count(Topic::snapshot), 1U);
}

TEST_F(PendingMessages, FailWhenThePrimaryStepsDown) {
  post(Topic::snapshot, 'a');
  post(Topic::backup, 'b');
  queue_.abandon("deposed", out_);
  EXPECT_EQ(failed_, "ab");
  EXPECT_EQ(queue_.unsent_bytes(), 0U);
}

}  // namespace
}  // namespace dkv::test
