#include "actors/runtime/frame_pieces.hpp"

#include <gtest/gtest.h>
#include <random>

namespace dkv {
namespace {

FrameBytes frame_of_letter(char letter) {
  FramePacker packer;
  packer.add({EventType::put, "key", std::string(250, letter)});
  return packer.finish(ShardId{7}, Epoch{1}, {}, {});
}

TEST(FramePieces, JoinToTheirFrameWithinTheBudget) {
  const FrameBytes frame = frame_of_letter('a');
  const auto pieces = pieces_of_frame(*frame, 200);
  ASSERT_EQ(pieces.size(), 2U);
  const BudgetPtr budget = make_budget(frame->size());
  FrameAssembler first(budget);
  FrameAssembler second(budget);
  EXPECT_FALSE(first.add(pieces[0].header, pieces[0].bytes));
  for (const FramePiece& piece : pieces) EXPECT_FALSE(second.add(piece.header, piece.bytes));
  EXPECT_EQ(*first.add(pieces[1].header, pieces[1].bytes), *frame);
  EXPECT_EQ(budget->used(), 0U);
}

TEST(FramePieces, MixedAndDamagedPiecesGiveNoOtherValidFrame) {
  const FrameBytes frames[] = {frame_of_letter('a'), frame_of_letter('b')};
  const BudgetPtr budget = make_budget(1000);
  FrameAssembler assembler(budget);
  std::mt19937 random(1);
  int valid = 0;
  for (int i = 0; i < 20'000; ++i) {
    const auto pieces = pieces_of_frame(*frames[random() % 2], 100);
    FramePiece piece = pieces[random() % pieces.size()];
    if (const std::size_t at = random() % 100; at < piece.header.size())
      piece.header[at] = static_cast<char>(random());
    const FrameBytes joined = assembler.add(piece.header, piece.bytes);
    ASSERT_LE(budget->used(), budget->limit());
    if (!joined || !decode_frame(*joined)) continue;
    ASSERT_TRUE(*joined == *frames[0] || *joined == *frames[1]);
    ++valid;
  }
  EXPECT_GT(valid, 50);
}

}  // namespace
}  // namespace dkv
