#include "messages/text/list_text.hpp"

#include <gtest/gtest.h>
#include <vector>

namespace dkv {
namespace {

TEST(ListText, PutsSeparatorsOnlyBetweenItems) {
  using Texts = std::vector<std::string>;
  EXPECT_EQ(join(Texts{}, ", "), "");
  EXPECT_EQ(join(Texts{"a"}, ", "), "a");
  EXPECT_EQ(join(Texts{"", "a", "b"}, ","), ",a,b");
  EXPECT_EQ(join(std::vector{1, 2}, " or ", [](int number) { return std::to_string(number); }), "1 or 2");
  std::string text;
  join_to(text, "; ", "a");
  join_to(text, "; ", "b");
  EXPECT_EQ(text, "a; b");
}

TEST(ListText, UsesTheSingularOnlyForOne) {
  EXPECT_EQ(counted(0, "slot"), "0 slots");
  EXPECT_EQ(counted(1, "copy", "copies"), "1 copy");
  EXPECT_EQ(counted(2, "copy", "copies"), "2 copies");
}

}  // namespace
}  // namespace dkv
