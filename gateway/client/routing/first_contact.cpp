#include "gateway/client/routing/first_contact.hpp"

#include <cstdio>
#include <utility>

namespace dkv::client {

void FirstContact::note_topology() {
  has_answer_ = has_topology_ = true;
  waits_.clear();
}

void FirstContact::report(const Error& why) {
  if (has_topology_ || std::exchange(has_reported_, true)) return;
  if (options_.on_no_cluster) return options_.on_no_cluster(why);
  std::fprintf(stderr, "distrikv: warning: waiting for the cluster: %s\n", why.message.c_str());
}

void FirstContact::add(Ticket ticket) {
  // A node's own clients wait for callers that have reached the cluster.
  if (!has_topology_ && !options_.is_among_nodes)
    waits_.push_back({ticket, Clock::now() + options_.deadline});
}

Ticket FirstContact::take_next() {
  const Ticket ticket = waits_.front().ticket;
  waits_.pop_front();
  return ticket;
}

}  // namespace dkv::client
