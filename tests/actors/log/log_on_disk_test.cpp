// The log on a real file system, where small turns are written with O_DIRECT.
#include <cstdlib>
#include <filesystem>
#include <gtest/gtest.h>

#include "actors/log/log.hpp"
#include "actors/runtime/posix_disk.hpp"

namespace dkv {
namespace {

TEST(LogOnDisk, EveryTurnIsReadBackAfterReopening) {
  std::string folder = (std::filesystem::temp_directory_path() / "log-on-disk-XXXXXX").string();
  ASSERT_NE(::mkdtemp(folder.data()), nullptr);
  const LogOptions options{.shard = ShardId{1}, .salt = 7, .segment_bytes = 512 << 10, .retain_bytes = 0};
  Position applied;
  Position head;
  std::string unapplied;
  for (int run = 0; run < 6; ++run) {
    Log log(std::make_unique<PosixDisk>(folder), options);
    std::string replayed;
    ASSERT_TRUE(log.open(applied, [&](std::string_view bytes, const FrameView&) { replayed += bytes; }));
    ASSERT_EQ(log.head(), head);
    ASSERT_TRUE(replayed == std::exchange(unapplied, {}));
    applied = head;
    ASSERT_TRUE(log.trim(applied.seq));  // later segments reuse these files
    for (std::size_t turn = 0; turn < 40; ++turn) {
      FramePacker packer;
      packer.add({EventType::put, "key", std::string(turn % 8 == 7 ? 70'000 : turn * 131, 'v')});
      const FrameBytes frame = packer.finish(options.shard, Epoch{1}, head, {});
      head = {Epoch{1}, Seq{head.seq.value + 1}};
      ASSERT_TRUE(log.append({frame}, head));
      unapplied += *frame;
    }
    EXPECT_TRUE(log.read_after(applied, UINT64_MAX).value().frames == unapplied);
  }
  std::filesystem::remove_all(folder);
}

}  // namespace
}  // namespace dkv
