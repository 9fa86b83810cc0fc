#include "actors/runtime/zmq/doors.hpp"

#include "actors/runtime/node_usage.hpp"
#include "topology/access/access_control.hpp"
#include "topology/endpoint.hpp"

namespace dkv::runtime {

void Doors::reply(CallPtr call, TimePoint now) {
  const Origin& origin = call->origin;
  const bool is_rpc = origin.door == kRpcDoor;
  auto& by_kind = is_rpc ? measures_.rpc : measures_.http;
  by_kind[static_cast<std::size_t>(origin.asked)].add(call->reply, now - origin.came);
  note_if_slow(*call, now);
  if (origin.sampled) origin.sampled->finish(call->reply);
  if (origin.asked == Asked::node) {
    complete_report(*call, now);
  } else {
    shared_.senders.note(origin.sender, now.time_since_epoch());
  }
  if (is_rpc) {
    rpc_.reply(*call);
  } else {
    local_.reply(std::move(call));
  }
}

/// Adds what no actor knows.
void Doors::complete_report(Call& call, TimePoint now) const {
  rpc::Reply& reply = call.reply;
  Measures& measures = *shared_.options.measures;
  if (auto* slow = std::get_if<rpc::SlowReply>(&reply.body)) {
    slow->report = slow->detail == rpc::SlowDetail::probe
                       ? std::string(rpc::kProbeBytes, '\0')
                       : encode(shared_.options.slow_log->report(measures, slow->detail, now));
  }
  if (auto* top = std::get_if<rpc::TopReply>(&reply.body)) top->report = top_report(top->detail);
  // A status without a node has only quotas, and may go to any user.
  if (auto* status = std::get_if<NodeStatus>(&reply.body); status != nullptr && !status->node.empty()) {
    if (status->security && shared_.options.access) {
      const bool with_trust = status->security->trust.has_value();
      status->security = shared_.options.access->status();
      if (!with_trust) status->security->trust.reset();
    }
    if (status->usage) {
      status->usage = node_usage_of(measures, boot_now() - started_at_);
      status->usage->is_exposed =
          !shared_.options.listen.empty() && !is_loopback_host(shared_.options.listen);
    }
    if (status->threads && shared_.options.thread_load)
      status->threads = shared_.options.thread_load(*status);
    if (status->conditions && shared_.options.add_conditions) shared_.options.add_conditions(*status);
  }
  if (auto* topology = std::get_if<rpc::TopologyReply>(&reply.body)) {
    if (call.request.number == rpc::kAsksForSite) topology->site = shared_.founders.site();
    if (topology->founders) topology->founders = shared_.founders.get();
    if (topology->site != 0 && !topology->founders) topology->founders.emplace();  // it precedes the site
  }
}

/// The HTTP server records its own requests, because it knows their clients. Their replies leave with a
/// complete trace if they are slow, and otherwise with none.
void Doors::note_if_slow(Call& call, TimePoint now) {
  SlowLog& log = *shared_.options.slow_log;
  const Origin& origin = call.origin;
  const TracePtr partial = std::move(call.reply.trace);
  const bool is_rpc = origin.door == kRpcDoor;
  const bool is_slow = log.is_slow(now - origin.came);
  const bool is_large =
      is_rpc && log.is_large(std::max<std::size_t>(origin.summary.bytes, value_bytes_of(call.reply)));
  if ((!is_slow && !is_large) || origin.asked == Asked::node) return;
  const RequestTrace trace = attribute(partial.get(), origin.came, now, origin.asked == Asked::wait);
  if (!is_large && !log.is_slow(trace.total())) return;
  if (!is_rpc) call.reply.trace = std::make_shared<const RequestTrace>(trace);
  if (origin.connection.empty() || origin.is_stream) return;
  const auto describe = [&](SlowRequest& request) {
    request.api = is_rpc ? "rpc" : "internal";
    request.operation = label_of(origin.asked);
    request.operations = origin.summary.operations;
    request.outcome = outcome_of(call.reply);
    request.key = origin.summary.first_key();
    if (const auto* client = is_rpc ? rpc_.client_of(origin) : nullptr) {
      request.user = client->user;
      request.client = client->address;
    }
    return origin.summary.shard;
  };
  log.add(trace, origin.summary.bytes, value_bytes_of(call.reply), now, describe, !is_rpc);
}

std::string Doors::top_report(rpc::TopDetail detail) const {
  TopReport report;
  if (detail != rpc::TopDetail::resources)
    report = shared_.options.sampler->report(detail == rpc::TopDetail::keys);
  if (shared_.options.resources) report.resources = shared_.options.resources();
  return encode(report);
}

}  // namespace dkv::runtime
