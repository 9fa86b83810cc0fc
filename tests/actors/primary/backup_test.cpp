// What a backup may cost a primary. The simulator checks what it reads.
#include "messages/admin/backup.hpp"

#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

constexpr Seq kNothingRetained{UINT64_MAX};

class BackedUpShard : public Shard {
 protected:
  BackedUpShard() : Shard({}, {}, {Epoch{1}, Seq{100}}) { serve(); }

  void query(decltype(backup::Query::step) step, std::uint64_t run = 1) {
    rpc::Request request;
    request.type = rpc::Type::maintenance;
    request.maintenance = std::make_shared<const rpc::Maintenance>(rpc::Maintenance{
        kShard, rpc::Service::backup, backup::encode(backup::Query{run, std::move(step), 0})});
    ask(std::move(request));
  }
  Seq retained_after_checkpoint(std::uint64_t seq) {
    world_.tell(CheckpointWritten{{Epoch{1}, Seq{seq}}});
    return world_.said<TrimLog>().followed;
  }
};

TEST_F(BackedUpShard, ASilentBackupStopsRetainingTheLog) {
  query(backup::FramesQuery{{Epoch{1}, Seq{5}}});
  EXPECT_EQ(retained_after_checkpoint(10), Seq{5});
  world_.pass(11s);
  EXPECT_EQ(retained_after_checkpoint(20), kNothingRetained);
}

TEST_F(BackedUpShard, ASlowBackupRetainsFourCheckpointsAtMost) {
  query(backup::FramesQuery{{Epoch{1}, Seq{5}}});
  for (const std::uint64_t seq : {10U, 20U, 30U, 40U}) EXPECT_EQ(retained_after_checkpoint(seq), Seq{5});
  EXPECT_EQ(retained_after_checkpoint(50), Seq{10});
  EXPECT_EQ(retained_after_checkpoint(60), Seq{20});
}

TEST_F(BackedUpShard, AMarkWithoutACheckDelaysWritesOnlyBriefly) {
  query(backup::MarkQuery{});
  world_.said<ClientReply>();
  ask(put("key", "value"));
  world_.tell(Durable{appended().last});
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.pass(100ms);
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::ok);
}

TEST_F(BackedUpShard, PendingQueriesAreLimitedAndFailWhenItStepsDown) {
  for (std::uint64_t run = 1; run <= 9; ++run) query(backup::FramesQuery{{Epoch{1}, Seq{5}}}, run);
  EXPECT_EQ(error_of(world_.said<ClientReply>()), Errc::overloaded);
  EXPECT_FALSE(world_.has_said<ClientReply>());
  Effects out;
  shard_.step_down("deposed", out);
  EXPECT_EQ(out.sends.size(), 8U);
}

}  // namespace
}  // namespace dkv::test
