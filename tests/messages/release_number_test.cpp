#include "messages/release_number.hpp"

#include <gtest/gtest.h>

namespace dkv {
namespace {

bool is_unsupported(const char* version) {
  NodeStatus node;
  node.version = version;
  return is_unsupported_release(node);
}

TEST(ReleaseNumber, ComparesAsNumbers) {
  for (const char* version : {"0.9.0", "0.9.1", "0.10.0", "1.0.0", "0.10.0-rc1", DKV_VERSION})
    EXPECT_FALSE(is_unsupported(version)) << version;
  for (const char* version : {"0.1.0", "0.8.0", "0.8.1", "0.8.10"})
    EXPECT_TRUE(is_unsupported(version)) << version;
}

TEST(ReleaseNumber, ANodeThatRefusesTheRequestIsUnsupportedAndASilentOneIsNot) {
  EXPECT_TRUE(is_unsupported_release(Error{Errc::bad_request, ""}));
  EXPECT_FALSE(is_unsupported_release(Error{Errc::unavailable, ""}));
}

TEST(ReleaseNumber, RefusesOtherText) {
  for (const char* version : {"", "1", "1.0", "1.0.", "1..0", "v1.0.0", "1.-1.0", "99999999999.0.0"})
    EXPECT_FALSE(parse_release(version)) << version;
}

TEST(ReleaseNumber, PrintsWhatItRead) { EXPECT_EQ(to_string(parse_release("1.20.3").value()), "1.20.3"); }

}  // namespace
}  // namespace dkv
