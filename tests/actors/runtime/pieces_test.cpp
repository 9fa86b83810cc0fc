#include "actors/runtime/zmq/peer/pieces.hpp"

#include <algorithm>
#include <gtest/gtest.h>
#include <map>
#include <variant>
#include <vector>

#include "actors/runtime/zmq/peer/slow_links.hpp"

namespace dkv::test {
namespace {

using runtime::PieceReceiver;
using runtime::PieceSender;
using runtime::Question;

std::string message_of(std::size_t size, char letter = 'm') { return std::string(size, letter); }

/// A link under virtual time, with a queue that takes all.
struct Link {
  double bytes_per_second;
  Duration latency;
  std::size_t at_once = 0;  // so many bytes pass at any speed first

  std::vector<std::string> arrived{};
  Duration longest_wait{};  // of what would be sent behind the pieces
  TimePoint now = TimePoint{} + 1h;

  void carry(PieceSender& sender) {
    PieceReceiver receiver;
    std::multimap<TimePoint, std::variant<peer::Piece, peer::PieceReceipt>> on_its_way;
    TimePoint free_at = now;
    for (;;) {
      while (auto piece = sender.next(now)) {
        const std::size_t free = std::min(at_once, piece->bytes.size());
        at_once -= free;
        const auto takes =
            std::chrono::duration<double>(static_cast<double>(piece->bytes.size() - free) / bytes_per_second);
        free_at = std::max(free_at, now) + std::chrono::duration_cast<Duration>(takes);
        longest_wait = std::max(longest_wait, free_at - now);
        on_its_way.emplace(free_at + latency, std::move(*piece));
      }
      if (on_its_way.empty()) return;
      auto next = on_its_way.extract(on_its_way.begin());
      now = next.key();
      if (const auto* receipt = std::get_if<peer::PieceReceipt>(&next.mapped())) {
        sender.got(*receipt, now);
        continue;
      }
      std::optional<peer::PieceReceipt> receipt;
      if (auto whole = receiver.take(std::get<peer::Piece>(next.mapped()), receipt))
        arrived.push_back(std::move(*whole));
      if (receipt) on_its_way.emplace(now + latency, *receipt);
    }
  }
};

TEST(Pieces, MakeWholeMessagesAgainInTheirOrder) {
  PieceSender sender;
  std::vector<std::string> sent;
  for (const std::size_t size : {1UL, 16'384UL, 16'385UL, 3'000'000UL}) {
    sent.push_back(message_of(size, static_cast<char>('a' + sent.size())));
    ASSERT_TRUE(sender.add(sent.back(), {}, {}));
  }
  Link link{1e6, 1ms};
  link.carry(sender);
  EXPECT_TRUE(link.arrived == sent);
}

TEST(Pieces, ReportSlowAnswersOnlyWhileTheLinkDelivers) {
  const TimePoint begin = TimePoint{} + 1h;
  const std::vector<Question> questions{{1, 1, 1, 1}, {1, 2, 1, 1}};
  PieceSender sender;
  for (const Question& question : questions) ASSERT_TRUE(sender.add(message_of(1'000'000), question, begin));
  const auto deliver_piece = [&](TimePoint now) {
    const peer::Piece piece = sender.next(now).value();
    sender.got({piece.message, piece.offset + piece.bytes.size()}, now);
    return sender.report_slow_answers(now);
  };
  EXPECT_TRUE(deliver_piece(begin + 10ms).empty());
  EXPECT_EQ(deliver_piece(begin + 400ms), questions);
  EXPECT_TRUE(deliver_piece(begin + 410ms).empty());
  sender.got({99, 1}, begin + 900ms);  // of no piece that is on its way
  EXPECT_TRUE(sender.report_slow_answers(begin + 900ms).empty());
}

TEST(SlowLinks, AreNamedOnlyForAWhile) {
  runtime::SlowLinks links;
  const TimePoint start = TimePoint{} + 1h;
  EXPECT_EQ(links.explanation(start), "");
  links.note("b", start);
  links.note("c", start + 2s);
  EXPECT_EQ(links.explanation(start + 3s), "; this node's links to nodes b, c are slow");
  EXPECT_EQ(links.explanation(start + 6s), "; this node's link to node c is slow");
  EXPECT_EQ(links.explanation(start + 8s), "");
}

TEST(Pieces, LeaveRoomForHeartbeatsOnSlowLinks) {
  for (const double speed : {0.5e6, 2e6, 20e6}) {
    for (const Duration latency : {100us, 5'000us, 80'000us}) {
      PieceSender sender;
      ASSERT_TRUE(sender.add(message_of(6'000'000), {}, {}));
      Link link{speed, latency};
      const TimePoint begin = link.now;
      link.carry(sender);
      const std::string where =
          std::to_string(speed) + " bytes/s, " + std::to_string(latency.count()) + " ns";
      EXPECT_EQ(link.arrived.size(), 1U) << where;
      EXPECT_LT(link.longest_wait, 150ms) << where;
      EXPECT_LT(std::chrono::duration<double>(link.now - begin).count(), 1.5 * 6e6 / speed + 4) << where;
    }
  }
}

/// As clouds and routers shape them.
TEST(Pieces, LeaveRoomForHeartbeatsOnALinkThatIsFastAtFirst) {
  PieceSender sender;
  ASSERT_TRUE(sender.add(message_of(3'000'000), {}, {}));
  Link link{0.5e6, 100us, 32'000};
  link.carry(sender);
  EXPECT_EQ(link.arrived.size(), 1U);
  EXPECT_LT(link.longest_wait, 150ms);
}

/// The replica has waited 300 ms for the published frame, and pulls it now.
TEST(Pieces, LeaveRoomForHeartbeatsOnALinkThatHasJustSlowed) {
  PieceSender sender;
  Link link{100e6, 100us};
  ASSERT_TRUE(sender.add(message_of(2'000'000), {}, link.now));
  link.carry(sender);
  link.bytes_per_second = 0.5e6;
  link.now += 300ms;
  ASSERT_TRUE(sender.add(message_of(2'000'000), {}, link.now));
  link.carry(sender);
  EXPECT_EQ(link.arrived.size(), 2U);
  EXPECT_LT(link.longest_wait, 150ms);
}

TEST(Pieces, TakeOneAnswerToEachQuestion) {
  PieceSender sender;
  const Question question{2, 7, 8, 9};
  ASSERT_TRUE(sender.add(message_of(100'000, 'a'), question, {}));
  ASSERT_TRUE(sender.next(TimePoint{} + 1h));
  ASSERT_TRUE(sender.add(message_of(100'000, 'b'), question, {}));
  ASSERT_TRUE(sender.add(message_of(100'000, 'c'), {2, 7, 8, 10}, {}));
  ASSERT_TRUE(sender.add(message_of(100'000, 'd'), {}, {}));
  ASSERT_TRUE(sender.add(message_of(100'000, 'e'), {}, {}));
  sender.clear();
  ASSERT_TRUE(sender.add(message_of(100'000, 'a'), question, {}));
  ASSERT_TRUE(sender.add(message_of(100'000, 'b'), question, {}));
  Link link{1e6, 1ms};
  link.carry(sender);
  EXPECT_EQ(link.arrived.size(), 1U);
  ASSERT_TRUE(sender.add(message_of(100'000, 'f'), question, {}));
  link.carry(sender);
  EXPECT_EQ(link.arrived.size(), 2U);
}

TEST(Pieces, DropAnAnswerWhoseQuestionWasRepeatedJustBeforeTheFirstArrived) {
  PieceSender sender;
  Link link{1e6, 1ms};
  const auto answer = [&] {
    EXPECT_TRUE(sender.add(message_of(1'000'000), {2, 7, 8, 9}, link.now));
    link.carry(sender);
    return link.arrived.size();
  };
  EXPECT_EQ(answer(), 1U);
  EXPECT_EQ(answer(), 1U);
  link.now += 2s;
  EXPECT_EQ(answer(), 2U);
}

TEST(Pieces, WaitWithinABound) {
  PieceSender sender;
  int taken = 0;
  while (sender.add(message_of(1'000'000), {}, {})) ++taken;
  EXPECT_EQ(taken, 67);
}

TEST(Pieces, GiveAMessageUpWhoseReceiptsDoNotCome) {
  PieceSender sender;
  TimePoint now = TimePoint{} + 1h;
  ASSERT_TRUE(sender.add(message_of(1'000'000), {}, {}));
  std::size_t sent = 0;
  while (sender.next(now)) ++sent;
  EXPECT_GT(sent, 0U);
  EXPECT_FALSE(sender.next(now + 1s));
  EXPECT_FALSE(sender.next(now + 3s));
  ASSERT_TRUE(sender.add(message_of(10, 'n'), {}, {}));
  const auto piece = sender.next(now + 3s);
  ASSERT_TRUE(piece);
  EXPECT_EQ(piece->bytes, message_of(10, 'n'));
}

TEST(Pieces, OfAnotherOrderMakeNoMessage) {
  PieceReceiver receiver;
  std::optional<peer::PieceReceipt> receipt;
  const auto take = [&](peer::Piece piece) {
    receipt.reset();
    return receiver.take(piece, receipt);
  };
  EXPECT_FALSE(take({1, 6, 2, "cd"}));  // its beginning is missing
  EXPECT_FALSE(receipt);
  EXPECT_FALSE(take({1, 6, 0, "ab"}));
  EXPECT_EQ(receipt, (peer::PieceReceipt{1, 2}));
  EXPECT_FALSE(take({1, 6, 4, "ef"}));
  EXPECT_FALSE(receipt);
  EXPECT_FALSE(take({2, 6, 2, "cd"}));  // of another message
  EXPECT_FALSE(receipt);
  EXPECT_FALSE(take({1, 6, 2, "cd"}));
  EXPECT_EQ(take({1, 6, 4, "ef"}), "abcdef");
  EXPECT_EQ(receipt, (peer::PieceReceipt{1, 6}));
  EXPECT_FALSE(take({2, 6, 0, "ab"}));
  EXPECT_EQ(take({3, 2, 0, "xy"}), "xy");  // the one before it was given up
}

}  // namespace
}  // namespace dkv::test
