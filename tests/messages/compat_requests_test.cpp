#include "messages/compat_requests.hpp"

#include <gtest/gtest.h>

namespace dkv {
namespace {

/// How many different requests a client sends to a node that lacks them all. Each must be valid.
std::size_t count_forms(rpc::Request request) {
  std::vector<std::string> forms;
  do {
    const std::string form = rpc::encode(request);
    std::uint64_t id = 0;
    EXPECT_TRUE(rpc::decode_request(form, id)) << "form " << forms.size();
    EXPECT_EQ(std::ranges::count(forms, form), 0) << "form " << forms.size();
    forms.push_back(form);
  } while (compat::drop_newest_detail(request));
  return forms.size();
}

TEST(OlderForms, AStatusRequestLosesOneDetailAtATime) {
  rpc::Request request;
  request.type = rpc::Type::status;
  request.whole = request.with_usage = request.with_disk = request.with_trust = request.with_problems = true;
  request.reads_format_8 = request.only_quotas = request.with_conditions = true;
  EXPECT_EQ(count_forms(request), 8U);
}

TEST(OlderForms, ATopologyRequestStaysWhole) {
  rpc::Request request;
  request.type = rpc::Type::topology;
  request.whole = request.with_founders = request.reads_extended_format = true;
  request.reads_transactions_format = request.reads_resilience_format = request.reads_format_8 = true;
  EXPECT_EQ(count_forms(request), 6U);
}

TEST(OlderForms, AScanLosesSizesThenCoverageThenGroups) {
  rpc::Scan scan;
  scan.keys_only = scan.checks_coverage = scan.with_sizes = true;
  scan.grouping.delimiter = "/";
  rpc::Request request;
  request.type = rpc::Type::scan;
  request.scan = std::make_shared<const rpc::Scan>(scan);
  EXPECT_EQ(count_forms(request), 4U);
}

TEST(OlderForms, OperationsHaveNone) {
  rpc::Request request;
  request.operations = {{OpCode::get, "k", ""}};
  EXPECT_EQ(count_forms(request), 1U);
}

}  // namespace
}  // namespace dkv
