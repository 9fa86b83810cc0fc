// Job queues. tests/system/test_queue_api.py has the tests with real shards.
#include <atomic>

#include "tests/gateway/http/fixture.hpp"

namespace dkv::testing {
namespace {

using HttpQueues = ServerTest;

TEST_F(HttpQueues, StoreNoJobFromTheStartUntilTheNodeHasTransactions) {
  const auto lacks = std::make_shared<std::atomic<bool>>(true);
  options.lacks_transactions = [lacks] { return lacks->load(); };
  EXPECT_GE(ask("POST", "/v1/queues/mail", "job").status, 400);
  EXPECT_TRUE(backend.records().empty());

  *lacks = false;
  EXPECT_EQ(ask("POST", "/v1/queues/mail", "job").status, 201);
  EXPECT_EQ(backend.records().size(), 1U);
}

}  // namespace
}  // namespace dkv::testing
