#include "actors/runtime/zmq/ports.hpp"

#include "actors/runtime/node_usage.hpp"
#include "topology/access/access_control.hpp"
#include "topology/endpoint.hpp"

namespace dkv::runtime {

namespace {

/// Seldom enough to cost nothing, even on an idle node; often enough for any rate of reconnecting.
constexpr Duration kTidyInterval = 1s;
/// Nodes that start together find each other soon.
constexpr Duration kCallInterval = 100ms;

}  // namespace

Result<void> Ports::bind() {
  if (auto bound = rpc_.bind(); !bound) return bound;
  if (auto bound = peer_.bind(); !bound) return bound;
  return events_.bind();
}

void Ports::add_awaited(std::vector<Awaited*>& all) {
  peer_.add_awaited(all);
  all.push_back(&rpc_.awaited());
  events_.add_awaited(all);
}

void Ports::drain(std::vector<Envelope>& arrived, TimePoint now) {
  local_.drain(arrived, now);
  peer_.follow_handshakes();
  if (peer_.awaited().is_ready()) peer_.drain(arrived);
  if (rpc_.awaited().is_ready() || rpc_.has_requests()) rpc_.drain(arrived);
  events_.drain(arrived);
}

void Ports::tidy(TimePoint now) {
  if ((peer_.misses_first_node() || events_.awaits_lookup()) && tidy_at_ > now + kCallInterval)
    tidy_at_ = now;
  if (now < tidy_at_) return;
  peer_.tidy();
  events_.tidy();
  const bool is_urgent = peer_.calls(now) || peer_.misses_first_node() || events_.awaits_lookup();
  tidy_at_ = now + (is_urgent ? kCallInterval : kTidyInterval);
}

void Ports::end_turn() {
  peer_.flush();
  rpc_.flush();
}

void Ports::send(const Address& to, Message&& message) {
  if (to.node != shared_.options.self) {
    peer_.send(to, std::move(message));
  } else if (to.role == Role::world) {  // a listener like others, which wants only this
    if (const auto* news = std::get_if<TopologyChanged>(&message)) learn(news->topology);
  } else {
    ++shared_.counters.undeliverable;
    undeliverable_.say(
        shared_, std::string("dropped undeliverable message ") + name_of(message) + " for " + to_string(to));
  }
}

void Ports::reply(CallPtr call, TimePoint now) {
  const Origin& origin = call->origin;
  const bool is_rpc = origin.door == kRpcDoor;
  ThreadMeasures& measures = shared_.options.measures->threads[0];
  (is_rpc ? measures.rpc : measures.http)[static_cast<std::size_t>(origin.asked)].add(call->reply,
                                                                                      now - origin.came);
  note_if_slow(*call, now);
  if (origin.sampled) origin.sampled->finish(call->reply);
  if (origin.asked == Asked::node) complete_report(call->reply, now);
  if (is_rpc) {
    rpc_.reply(*call);
  } else {
    local_.reply(std::move(call));
  }
}

/// Adds what only the ports know.
void Ports::complete_report(rpc::Reply& reply, TimePoint now) const {
  Measures& measures = *shared_.options.measures;
  if (auto* slow = std::get_if<rpc::SlowReply>(&reply.body)) {
    slow->report = slow->detail == rpc::SlowDetail::probe
                       ? std::string(rpc::kProbeBytes, '\0')
                       : encode(shared_.options.slow_log->report(measures, slow->detail, now));
  }
  if (auto* top = std::get_if<rpc::TopReply>(&reply.body)) top->report = top_report(top->detail);
  if (auto* status = std::get_if<NodeStatus>(&reply.body)) {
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
    if (status->threads && shared_.options.thread_load) status->threads = shared_.options.thread_load(*status);
  }
  if (auto* topology = std::get_if<rpc::TopologyReply>(&reply.body); topology && topology->founders)
    topology->founders = peer_.admission().identity().founders;
}

/// The HTTP server records its own requests, because it knows their clients. Their replies leave with a
/// complete trace if they are slow, and otherwise with none.
void Ports::note_if_slow(Call& call, TimePoint now) {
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
  if (origin.connection.empty()) return;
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

std::string Ports::top_report(rpc::TopDetail detail) const {
  TopReport report;
  if (detail != rpc::TopDetail::resources)
    report = shared_.options.sampler->report(detail == rpc::TopDetail::keys);
  if (shared_.options.resources) report.resources = shared_.options.resources();
  return encode(report);
}

void Ports::learn(const TopologyPtr& topology) {
  shared_.options.sampler->learn(topology);
  shared_.options.slow_log->learn(topology);
  rpc_.learn(*topology);
  peer_.learn(*topology);
  events_.learn(topology);
  if (shared_.options.on_topology) shared_.options.on_topology(topology);
}

void Ports::refuse_requests() {
  rpc_.refuse_requests();
  local_.refuse();
}

}  // namespace dkv::runtime
