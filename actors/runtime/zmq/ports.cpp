#include "actors/runtime/zmq/ports.hpp"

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

bool Ports::add_awaited(std::vector<Awaited*>& all) {
  peer_.add_awaited(all);
  events_.add_awaited(all);
  const bool has_room = rpc_.has_room();
  if (has_room) all.push_back(&rpc_.awaited());
  return has_room;
}

void Ports::drain(std::vector<Envelope>& arrived) {
  peer_.follow_handshakes();
  if (peer_.awaited().is_ready()) peer_.drain(arrived);
  for (const NodeId node : peer_.take_fast_senders()) events_.allow_pieces(node);
  if (rpc_.awaited().is_ready()) rpc_.drain();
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

void Ports::learn(const TopologyPtr& topology) {
  shared_.options.sampler->learn(topology);
  shared_.options.slow_log->learn(topology);
  rpc_.learn(topology);
  peer_.learn(*topology);
  events_.learn(topology);
  if (shared_.options.on_topology) shared_.options.on_topology(topology);
}

}  // namespace dkv::runtime
