#include "gateway/common/queue/job_requests.hpp"

#include <gtest/gtest.h>

namespace dkv::jobs {
namespace {

/// Otherwise an idempotent add would wait for a frozen primary until its timeout.
TEST(JobRequests, StoringNamesIsIdempotent) {
  RequestBuilder naming(false);
  for (const char* key : {"a", "b"}) add_naming(naming, key, JobPath::make({}));
  const std::vector<Operation>& operations = naming.request.operations;
  EXPECT_NE(naming.request.client_id, 0U);
  EXPECT_NE(operations.front().number, 0U);
  for (std::size_t i = 0; i < operations.size(); ++i)
    EXPECT_EQ(operations[i].number, operations[0].number + i);
}

TEST(JobRequests, AnAddWhoseNameIsUnknownHasHadNoEffect) {
  const JobPath proposed = JobPath::make({});
  const JobPath earlier = JobPath::make(std::chrono::hours(1));
  std::vector results(kNamingOperations, OperationResult::failed(Errc::unknown_outcome, ""));
  EXPECT_EQ(stored_name(results, proposed).error().code, Errc::unavailable);
  results[1] = {};
  results[1].value = earlier.text();
  EXPECT_EQ(stored_name(results, proposed).value(), earlier);
  results[1].value = "holds/" + earlier.name;
  EXPECT_EQ(stored_name(results, proposed).error().code, Errc::reused);
}

/// Otherwise the job would lose its error when its taker hangs up.
TEST(JobRequests, AClaimAndItsReleaseKeepTheLastError) {
  const Receipt receipt{*Queue::named("mail"), JobPath::make({}), {Epoch{1}, Seq{9}}};
  const Tries tries{2, {Epoch{1}, Seq{5}}, type_of_error("boom")};
  RequestBuilder claim;
  add_claim_of(claim, receipt.queue, receipt.job, tries, kMinJobHold, "");
  EXPECT_EQ(claim.request.operations[kClaimedTriesResult].value, "3");
  EXPECT_EQ(claim.request.operations[kClaimedTriesResult].content_type, tries.error_type);
  RequestBuilder release;
  add_release(release, receipt, tries);
  EXPECT_EQ(release.request.operations.front().value, "2");
  EXPECT_EQ(release.request.operations.front().content_type, tries.error_type);
}

}  // namespace
}  // namespace dkv::jobs
