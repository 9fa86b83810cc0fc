#include "actors/store/lmdb/writing/commit_pacer.hpp"

#include <gtest/gtest.h>

namespace dkv::lmdb {
namespace {

constexpr std::size_t kLargeCommit = 8 << 20;
constexpr CommitPacer::Time kPacerStart{std::chrono::hours(1)};

TEST(CommitPacer, CommitsAreSmallOnlyWhileClientsWrite) {
  CommitPacer pacer;
  EXPECT_EQ(pacer.next_bytes(0, 0, kLargeCommit, kPacerStart), kLargeCommit);
  pacer.note_writes(0, kPacerStart);
  EXPECT_EQ(pacer.next_bytes(0, 0, kLargeCommit, kPacerStart), CommitPacer::kSmallBytes);
  EXPECT_EQ(pacer.next_bytes(0, 0, kLargeCommit, kPacerStart + std::chrono::seconds(1)), kLargeCommit);
}

TEST(CommitPacer, ACheckpointThatFallsBehindUsesLargeCommits) {
  CommitPacer pacer;
  pacer.note_writes(0.25, kPacerStart);
  EXPECT_EQ(pacer.next_bytes(0.25, 0, kLargeCommit, kPacerStart), kLargeCommit);
  EXPECT_EQ(pacer.next_bytes(0.75, 0, kLargeCommit, kPacerStart), CommitPacer::kSmallBytes);
}

TEST(CommitPacer, ALongFreeListMakesCommitsLargerUpToTheLimit) {
  CommitPacer pacer;
  pacer.note_writes(0, kPacerStart);
  EXPECT_EQ(pacer.next_bytes(0, 1 << 20, kLargeCommit, kPacerStart), 4U << 20);
  EXPECT_EQ(pacer.next_bytes(0, 16 << 20, kLargeCommit, kPacerStart), kLargeCommit);
}

}  // namespace
}  // namespace dkv::lmdb
