// How the workflows of gateway/common/admin reach the cluster from an HTTP request: through this node, and
// without retries. The client repeats the request.
#pragma once

#include <string>
#include <vector>

#include "gateway/common/admin/layout.hpp"
#include "gateway/common/admin/quotas.hpp"
#include "gateway/common/admin/users.hpp"
#include "gateway/server/http/context.hpp"

namespace dkv::http {

class NodeChannel final : public admin::LayoutChannel, public admin::QuotaChannel, public admin::UserChannel {
 public:
  /// Only a change of a user needs `users`.
  explicit NodeChannel(const Context& context, std::vector<User> users = {})
      : context_(context), users_(std::move(users)) {}

  Result<std::string> send(const rpc::Control& command) override;

  Result<Topology> topology(const rpc::Control& command) override;
  bool is_running(const std::string& node) override;
  bool await_retry(const rpc::Control& /*command*/, const Error& /*why*/) override { return false; }

  Result<std::vector<QuotaStatus>> quotas() override;
  /// Errors: compat::in_progress() after the call timeout.
  Result<std::vector<QuotaStatus>> await_counts(const std::vector<Quota>& awaited) override;
  bool confirm_removal(const std::string& prefix) override;

  const std::vector<User>& users() const override { return users_; }
  std::vector<std::string> unconfirmed_nodes(const rpc::Control& command) override;

 private:
  const Context& context_;
  std::vector<User> users_;
  std::chrono::steady_clock::time_point deadline_ =
      std::chrono::steady_clock::now() + context_.options.call_timeout;
};

/// Names the warnings' codes in the header X-Warnings.
void add_warning_codes(const admin::Warnings& warnings, Answer& answer);

/// 200 with the message and a line for each warning, or the error.
Answer outcome_answer(const Result<admin::Outcome>& outcome);

}  // namespace dkv::http
