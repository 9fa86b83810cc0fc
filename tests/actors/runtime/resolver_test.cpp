// The resolver's sharing between threads. tests/system/test_addresses.py covers names that change or hang.
#include "topology/resolver.hpp"

#include <gtest/gtest.h>
#include <thread>
#include <vector>

#include "tests/actors/runtime/world_kit.hpp"

namespace dkv::test {
namespace {

TEST(Resolver, GivesEveryThreadTheIpv4AddressFirst) {
  std::vector<std::jthread> threads(4);
  for (std::jthread& thread : threads) {
    thread = std::jthread([] {
      Destination destination("localhost:7001");
      ASSERT_TRUE(eventually([&] { return !destination.choose().empty(); }));
      EXPECT_EQ(destination.choose(), "127.0.0.1:7001");
      EXPECT_FALSE(destination.has_moved());
    });
  }
}

TEST(Resolver, PassesOnWhatHasNoHostName) {
  for (const char* endpoint : {"127.0.0.2:7001", "[::1]:7001", "nonsense", "localhost:http", ":7001"}) {
    Destination destination(endpoint);
    EXPECT_EQ(destination.choose(), endpoint);
    EXPECT_FALSE(destination.note_failure()) << endpoint;
  }
}

}  // namespace
}  // namespace dkv::test
