// A primary whose disk fills up.
#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

TEST_F(Shard, RefusesWritesWhileTheDiskIsFullAndGoesOnByItself) {
  serve();
  ask(put("k", "v"));
  const auto append = world_.said<AppendFrame>();
  world_.tell(LogBlocked{{Errc::disk_full, "cannot write to log-1: No space left on device"}});
  ask(put("k", "w"));
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::disk_full);
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  ask(get("other"));
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::not_found);
  ask(get("k"));  // has seen what is not on disk yet
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(StatusQuery{1});
  const auto status = world_.said<StatusReport>().status;
  EXPECT_NE(status.problem.find("the disk is full"), std::string::npos) << status.problem;
  EXPECT_TRUE(status.ready) << "balancers must still send reads";
  EXPECT_EQ(status.state, "read_only");

  world_.tell(Durable{append.last});
  EXPECT_EQ(result_of(world_.said<ClientReply>()).version, append.last);
  EXPECT_EQ(result_of(world_.said<ClientReply>()).value, "v");
  ask(put("k", "w"));
  EXPECT_TRUE(world_.has_said<AppendFrame>());
  world_.tell(StatusQuery{2});
  const auto later = world_.said<StatusReport>().status;
  EXPECT_EQ(later.problem, "");
  EXPECT_TRUE(later.ready);
}

/// On a disk that has as much room as the test says.
class SmallDiskShard : public Shard {
 protected:
  struct SmallStore : MemoryStore {
    std::uint64_t room() const override { return left; }
    std::uint64_t left = 1 << 20;
  };
  SmallDiskShard() : SmallDiskShard(std::make_shared<SmallStore>()) {}
  explicit SmallDiskShard(const std::shared_ptr<SmallStore>& store)
      : Shard({}, {}, {}, store), store_(store) {}

  Errc told(rpc::Request request) {
    ask(std::move(request));
    if (world_.has_said<AppendFrame>()) world_.tell(Durable{appended().last});
    return result_of(world_.said<ClientReply>()).code;
  }
  /// All that it has goes to the store, and the log has had time to give back what it can.
  void checkpoint() {
    while (world_.has_said<WriteCheckpoint>()) {
      const auto checkpoint = world_.said<WriteCheckpoint>();
      ASSERT_TRUE(store_->write(*checkpoint.memtable, checkpoint.applied).has_value());
      world_.tell(CheckpointWritten{checkpoint.applied});
    }
    world_.pass(400ms);
  }
  MemberStatus status() {
    world_.tell(StatusQuery{1});
    return world_.said<StatusReport>().status;
  }

  std::shared_ptr<SmallStore> store_;
};

TEST_F(SmallDiskShard, TakesOnlyDeletesBeforeItsDiskIsFullSoThatTheyCanMakeRoom) {
  serve();
  EXPECT_EQ(told(put("a", "1")), Errc::ok);
  EXPECT_EQ(told(put("b", "1")), Errc::ok);
  store_->left = 0;
  world_.pass(200ms);
  EXPECT_EQ(told(put("c", "1")), Errc::overloaded) << "a checkpoint may make room yet";
  checkpoint();
  EXPECT_EQ(told(put("c", "1")), Errc::disk_full);
  EXPECT_EQ(status().state, "read_only");
  EXPECT_TRUE(status().ready);
  EXPECT_EQ(told(get("a")), Errc::ok);
  EXPECT_EQ(told(remove("a")), Errc::ok);
  EXPECT_EQ(status().state, "read_only") << "not before it has made room";
  EXPECT_TRUE(world_.has_said<WriteCheckpoint>()) << "it makes room of what was deleted at once";
  store_->left = 1 << 20;
  checkpoint();
  EXPECT_EQ(told(put("c", "1")), Errc::ok);
  EXPECT_EQ(status().state, "serving");
}

TEST_F(SmallDiskShard, RemovesWhatIsOverWhileTheDiskIsFull) {
  serve();
  rpc::Request request = put("a", "1");
  request.operations[0].ttl = {Ttl::Kind::limited, 5000};
  EXPECT_EQ(told(std::move(request)), Errc::ok);
  store_->left = 0;
  world_.pass(200ms);
  checkpoint();
  EXPECT_EQ(told(put("b", "1")), Errc::disk_full);
  world_.forget();
  world_.pass(10s);
  EXPECT_TRUE(world_.has_said<AppendFrame>());
  EXPECT_EQ(told(get("a")), Errc::not_found);
}

TEST_F(SmallDiskShard, StartsItsCheckpointEarlyEnoughForItToFindRoom) {
  serve();
  store_->left = 100'000;
  world_.pass(200ms);
  world_.forget();
  for (int i = 0; i < 100 && !world_.has_said<WriteCheckpoint>(); ++i)
    EXPECT_EQ(told(put("key-" + std::to_string(i), std::string(1000, 'x'))), Errc::ok) << i;
  EXPECT_TRUE(world_.has_said<WriteCheckpoint>());
}

}  // namespace
}  // namespace dkv::test
