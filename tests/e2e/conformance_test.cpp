// Every door says the same: tests/conformance/run.py against the four cities.
#include <gtest/gtest.h>

#include "tests/e2e/cluster.hpp"
#include "tests/paths.hpp"

namespace dkv::e2e {
namespace {

TEST(Conformance, EveryDoorAnswersAlike) {
  Cluster cluster;
  ASSERT_TRUE(cluster.start_and_wait(all_nodes()));
  const std::string root = test::source_folder();
  const Finished done =
      run({"/usr/bin/python3", root + "/tests/conformance/run.py", "--http", cluster.http("mumbai-replica"),
           "--rpc", cluster.rpc("chennai"), "--programs", test::programs_folder()},
          {.input = "",
           .environment = {"PYTHONDONTWRITEBYTECODE=1",
                           "PYTHONPATH=" + root + "/gateway/python:" + root + "/tests/system"},
           .timeout = 800s});
  std::printf("%s", done.out.c_str());
  EXPECT_EQ(done.code, 0) << done.err;
}

}  // namespace
}  // namespace dkv::e2e
