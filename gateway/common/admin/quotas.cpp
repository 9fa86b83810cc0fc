#include "gateway/common/admin/quotas.hpp"

#include <algorithm>

#include "gateway/common/admin/quota_warnings.hpp"
#include "gateway/text/quota_text.hpp"

namespace dkv::admin {

namespace {

rpc::Control quota_command(rpc::ControlAction action, const Quota& quota) {
  return {.action = action, .shard = {}, .node = {}, .quota = quota};
}

}  // namespace

bool has_counted(const NodeStatus& node, const Quota& quota) {
  return std::ranges::any_of(node.quotas, [&](const QuotaStatus& one) {
    return one.is_counted && one.is_fresh && Quota{one.prefix, one.max_bytes, one.evicts} == quota;
  });
}

Result<std::vector<QuotaStatus>> enforce_quotas(QuotaChannel& channel, const std::vector<Quota>& quotas) {
  for (const Quota& quota : quotas) {
    if (const auto sent = channel.send(quota_command(rpc::ControlAction::set_quota, quota)); !sent)
      return sent.error();
  }
  return channel.await_counts(quotas);
}

Result<Outcome> set_quota(QuotaChannel& channel, const Quota& quota) {
  const auto before = channel.quotas();
  if (!before) return before.error();
  const auto all = enforce_quotas(channel, {quota});
  if (!all) return all.error();
  const auto set = std::ranges::find(*all, quota.prefix, &QuotaStatus::prefix);
  if (set == all->end()) return Error{Errc::bad_request, "another command has removed the quota"};
  return Outcome{"the quota on " + quota_subject(set->prefix) + " is in force: " + format_size(set->bytes) +
                     " of " + format_size(set->max_bytes) + " used",
                 quota_warnings(*set, *all, *before)};
}

Result<Outcome> remove_quota(QuotaChannel& channel, const std::string& prefix) {
  const auto before = channel.quotas();
  if (!before) return before.error();
  // The quotas may be out of date, so the command is sent even for one that they lack.
  auto answer = channel.send(quota_command(rpc::ControlAction::remove_quota, {prefix}));
  if (!answer) return answer.error();
  if (std::ranges::count(*before, prefix, &QuotaStatus::prefix) == 0) return no_such_quota(prefix);
  Outcome outcome{std::move(*answer)};
  if (!channel.confirm_removal(prefix)) {
    outcome.warnings.push_back(
        {"unconfirmed", "a node may enforce the quota until it reaches the keepers. See distrikv status"});
  }
  return outcome;
}

}  // namespace dkv::admin
