// Watches whose primary filters by prefix.
#include "tests/actors/watch/watch_kit.hpp"

namespace dkv::test {
namespace {

class FilteringWatcher : public Watcher {
 protected:
  void resume(std::uint64_t watch, const std::string& prefix, Position from) {
    open(watch, prefix, from);
    EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
  }
};

TEST_F(FilteringWatcher, PassesWhatThePrimaryHasLeftOut) {
  const auto question = begin(1, "a", at(3, 10));
  EXPECT_EQ(question.prefixes, Keys{"a"});
  answer(question, at(4, 30),
         frame(at(3, 12), 3, {"a1"}) + frame(at(3, 20), 4, {""}) + frame(at(4, 24), 4, {"a2"}));
  const auto news = world_.said<WatchNews>();
  ASSERT_EQ(news.events.size(), 2U);
  EXPECT_EQ(news.events[0].position, at(3, 13));
  EXPECT_EQ(news.events[1].position, at(4, 25));
  EXPECT_EQ(news.upto, at(4, 30));
  answer(asked(), at(4, 40));
  EXPECT_EQ(asked().from, at(4, 40));
}

TEST_F(FilteringWatcher, TakesNoAnswerThatMayLackANewPrefix) {
  const auto first = begin(1, "a", at(3, 10));
  resume(2, "ab", at(3, 10));
  EXPECT_FALSE(world_.has_said<peer::ChangesRequest>());
  resume(3, "b", at(3, 10));
  EXPECT_EQ(asked().prefixes, (Keys{"a", "b"}));
  answer(first, at(3, 11));
  resume(4, "c", at(3, 10));
  const auto for_all = asked();
  EXPECT_EQ(for_all.prefixes, Keys{});
  resume(5, "d", at(3, 10));
  world_.tell(CloseWatch{1});
  answer(for_all, at(3, 11), frame(at(3, 10), 3, {"d"}));
  EXPECT_EQ(keys(5), Keys{"d"});
  EXPECT_EQ(asked().prefixes, (Keys{"ab", "b", "c", "d"}));
}

TEST_F(FilteringWatcher, CursorsMeetAmongWhatWasLeftOut) {
  resume(1, "a", at(3, 10));
  const auto behind = asked();
  resume(2, "a", at(3, 15));
  const auto ahead = asked();
  answer(behind, at(3, 20), frame(at(3, 17), 3, {"a"}));
  EXPECT_EQ(asked().from, at(3, 20));
  EXPECT_FALSE(world_.has_said<peer::ChangesRequest>());
  answer(ahead, at(3, 20), frame(at(3, 17), 3, {"a"}));
  EXPECT_EQ(world_.said<WatchNews>().events.size() + world_.said<WatchNews>().events.size(), 2U);
  EXPECT_FALSE(world_.has_said<WatchNews>());
}

TEST(PrefixFilter, ShortensPrefixesUntilTheyFit) {
  PrefixFilter filter;
  for (int i = 1000; i < 2000; ++i) filter.add("app/" + std::to_string(i) + "/");
  filter.add("\xff");
  EXPECT_EQ(filter.prefixes()->size(), 11U);
  EXPECT_EQ(filter.prefixes()->front(), "app/10");
  filter.add("");
  EXPECT_EQ(filter.prefixes(), nullptr);
  filter.remove("");
  EXPECT_EQ(filter.prefixes()->back(), "\xff");
}

}  // namespace
}  // namespace dkv::test
