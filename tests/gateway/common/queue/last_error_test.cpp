#include "gateway/common/queue/last_error.hpp"

#include <gtest/gtest.h>

#include "messages/content_type.hpp"

namespace dkv::jobs {
namespace {

TEST(LastError, IsStoredAsItsFirstLineThatIsNotBlank) {
  EXPECT_EQ(type_of_error("\r\n  no \"C:\\é\"\r\nsecond"), R"(text/plain;error="no \"C:\\é\"")");
  EXPECT_EQ(error_in_type(R"(text/plain;error="no \"C:\\é\"")"), R"(no "C:\é")");
  EXPECT_EQ(type_of_error(" \n\t"), "");
  EXPECT_EQ(error_in_type("text/plain"), "");
}

TEST(LastError, HasOnlyPrintableCharacters) {
  EXPECT_EQ(error_in_type(type_of_error("a\x1b\xc2\x9b\xff\xe2\x82z\t😀")), "a?????z\t😀");
}

/// Otherwise the give-back would be refused.
TEST(LastError, AnyBytesMakeAValidContentType) {
  for (int first = 0; first <= UINT8_MAX; ++first) {
    for (const char* rest : {"", "\"", "\\", "\x80", "\xa0\x80", "\xbf\xbf", "\x90\x80\x80"}) {
      for (std::string error : {"x", "xx", "xxx", "xxxx"}) {
        while (error.size() < 2 * kMaxContentTypeBytes) error += static_cast<char>(first) + std::string(rest);
        ASSERT_TRUE(is_content_type(type_of_error(error))) << first;
      }
    }
  }
}

}  // namespace
}  // namespace dkv::jobs
