#include "messages/release_number.hpp"

#include <gtest/gtest.h>

namespace dkv {
namespace {

bool version_has_healing(const char* version) {
  NodeStatus node;
  node.version = version;
  return runs_at_least(node, kReleaseWithHealing);
}

TEST(ReleaseNumber, ComparesAsNumbers) {
  for (const char* version : {"0.4.0", "0.4.1", "0.10.0", "1.0.0", "0.5.0-rc1", DKV_VERSION})
    EXPECT_TRUE(version_has_healing(version)) << version;
  for (const char* version : {"0.1.0", "0.3.0", "0.3.1", "0.3.10"})
    EXPECT_FALSE(version_has_healing(version)) << version;
}

TEST(ReleaseNumber, AnUnreadableVersionHasNoFeatures) {
  for (const char* version : {"", "1", "1.0", "1.0.", "1..0", "v1.0.0", "1.-1.0", "99999999999.0.0"})
    EXPECT_FALSE(version_has_healing(version)) << version;
}

TEST(ReleaseNumber, PrintsWhatItRead) { EXPECT_EQ(to_string(parse_release("1.20.3").value()), "1.20.3"); }

}  // namespace
}  // namespace dkv
