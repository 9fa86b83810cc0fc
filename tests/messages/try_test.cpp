#include "messages/try.hpp"

#include <gtest/gtest.h>
#include <memory>

namespace dkv {
namespace {

TEST(Try, DeclaresOrAssignsAValueThatCannotBeCopied) {
  const auto boxed = [](int number) -> Result<std::unique_ptr<int>> { return std::make_unique<int>(number); };
  const auto sum = [&]() -> Result<int> {
    DKV_TRY(const auto declared, boxed(1));
    std::unique_ptr<int> assigned;
    DKV_TRY(assigned, boxed(2));
    return *declared + *assigned;
  };
  EXPECT_EQ(sum().value(), 3);
}

TEST(Try, ReturnsTheFirstErrorAndEvaluatesItsExpressionOnce) {
  int calls = 0;
  const auto fail = [&]() -> Result<int> { return Error{Errc::corrupt, std::to_string(++calls)}; };
  const auto sum = [&]() -> Result<std::string> {
    DKV_TRY(const int first, fail());
    DKV_TRY(const int second, fail());
    return std::to_string(first + second);
  };
  const Error error = sum().error();
  EXPECT_EQ(error.code, Errc::corrupt);
  EXPECT_EQ(error.message, "1");
  EXPECT_EQ(calls, 1);
}

TEST(Try, LeavesANamedResultUnchanged) {
  Result<std::string> named = std::string("kept");
  const auto size = [&]() -> Result<std::size_t> {
    DKV_TRY(const std::string text, named);
    return text.size();
  };
  EXPECT_EQ(size().value(), 4U);
  EXPECT_EQ(*named, "kept");
}

}  // namespace
}  // namespace dkv
