#include "gateway/server/http/admin/node_channel.hpp"

#include <algorithm>
#include <thread>

#include "gateway/server/http/admin/ask_node.hpp"
#include "messages/compat.hpp"
#include "messages/text/list_text.hpp"
#include "messages/try.hpp"
#include "topology/codec.hpp"

namespace dkv::http {

namespace {

constexpr std::chrono::milliseconds kQuotaPollInterval{50};

/// Empty if this node cannot tell.
std::vector<NodeContact> node_contacts(const Context& context) {
  const auto report = context.backend.cluster_report();
  return report ? report->nodes : std::vector<NodeContact>{};
}

}  // namespace

Result<std::string> NodeChannel::send(const rpc::Control& command) {
  DKV_TRY(rpc::ControlReply reply, send_command(context_, command));
  return std::move(reply.text);
}

Result<Topology> NodeChannel::topology(const rpc::Control& /*command*/) {
  const auto reply = ask_node<rpc::TopologyReply>(context_, rpc::whole_topology_request());
  return reply ? decode_topology(reply->encoded) : reply.error();
}

bool NodeChannel::is_running(const std::string& node) {
  return std::ranges::any_of(node_contacts(context_),
                             [&](const NodeContact& one) { return one.name == node && one.answers; });
}

Result<std::vector<QuotaStatus>> NodeChannel::quotas() {
  DKV_TRY(NodeStatus status, ask_status(context_));
  return std::move(status.quotas);
}

Result<std::vector<QuotaStatus>> NodeChannel::await_counts(const std::vector<Quota>& awaited) {
  while (true) {
    auto status = ask_status(context_);
    const auto is_counted = [&](const Quota& quota) { return admin::has_counted(*status, quota); };
    if (status && std::ranges::all_of(awaited, is_counted)) return std::move(status->quotas);
    if (std::chrono::steady_clock::now() >= deadline_)
      return compat::in_progress("the quota is stored, and waits for every shard's count");
    std::this_thread::sleep_for(kQuotaPollInterval);
  }
}

bool NodeChannel::confirm_removal(const std::string& /*prefix*/) {
  return std::ranges::none_of(node_contacts(context_), &NodeContact::is_isolated);
}

std::vector<std::string> NodeChannel::unconfirmed_nodes(const rpc::Control& /*command*/) {
  std::vector<std::string> names;
  for (const NodeContact& node : node_contacts(context_)) {
    if (!node.answers || node.is_isolated) names.push_back(node.name);
  }
  return names;
}

void add_warning_codes(const admin::Warnings& warnings, Answer& answer) {
  if (!warnings.empty()) answer.headers.add("X-Warnings", join(warnings, ", ", &admin::Warning::code));
}

Answer outcome_answer(const Result<admin::Outcome>& outcome) {
  if (!outcome) {
    Answer answer = answer_to(outcome.error());
    if (compat::step_in_progress(outcome.error())) answer.headers.add("X-In-Progress", "true");
    return answer;
  }
  std::string text = outcome->message + '\n';
  for (const admin::Warning& warning : outcome->warnings) text += "warning: " + warning.message + '\n';
  Answer answer = plain(200, text);
  add_warning_codes(outcome->warnings, answer);
  return answer;
}

}  // namespace dkv::http
