#include "actors/runtime/zmq/peer/dialer.hpp"

#include <algorithm>

#include "topology/access/access_control.hpp"

namespace dkv::runtime {

std::vector<std::string> Dialer::candidates() const {
  const AccessControl& access = *shared_->options.access;
  const auto credentials = access.credentials();
  std::vector<std::string> all;
  if (access.mode() == SecurityMode::allow) all.emplace_back();
  for (const KeyPair& key : credentials->keys) all.push_back(key.public_key);
  if (access.mode() == SecurityMode::prefer) all.emplace_back();
  return all;
}

std::unique_ptr<OutgoingSocket> Dialer::dial(const SocketOptions& options, const std::string& endpoint,
                                             TimePoint now, const std::string& routing_id) {
  if (endpoint != endpoint_) destination_ = Destination(endpoint);
  endpoint_ = endpoint;
  const std::string& numeric = destination_.choose();
  log_resolution();
  if (numeric.empty()) return nullptr;
  if (const auto& access = shared_->options.access) {
    const auto all = candidates();
    if (std::find(all.begin(), all.end(), candidate_) == all.end()) candidate_ = all.front();
    keys_ = {*candidate_, access->credentials()->keys.front()};
  }
  return OutgoingSocket::open(*context_, options, numeric, keys_, routing_id, now);
}

/// Once per name and outage, for all dialers together.
void Dialer::log_resolution() {
  const std::string& name = destination_.name();
  if (name.empty() || destination_.is_pending()) return;
  if (destination_.problem().empty()) {
    if (shared_->unresolved.erase(name) != 0) shared_->log(LogLevel::info, name + " resolves now");
  } else if (shared_->unresolved.insert(name).second) {
    shared_->log(LogLevel::warning, destination_.problem() + "; retrying");
  }
}

bool Dialer::may_keep(const OutgoingSocket& connection) {
  if (connection.state() == OutgoingSocket::State::connected) destination_.note_success();
  return !used_dropped_key() && !destination_.has_moved();
}

bool Dialer::try_next(const OutgoingSocket& closed) {
  using Handshake = OutgoingSocket::Handshake;
  if (!shared_->options.access || closed.handshake() == Handshake::unanswered ||
      closed.handshake() == Handshake::succeeded) {
    refused_ = 0;
    is_distrusted_ = false;
    return closed.handshake() != Handshake::succeeded && destination_.note_failure();
  }
  is_distrusted_ = is_distrusted_ || closed.handshake() == Handshake::distrusted;
  const auto all = candidates();
  const auto tried = std::find(all.begin(), all.end(), candidate_);
  candidate_ = tried == all.end() || tried + 1 == all.end() ? all.front() : tried[1];
  if (++refused_ % all.size() != 0) return true;
  // A node that is stopping also cuts handshakes short, but only for one round.
  if (is_distrusted_ || refused_ > all.size()) log_refusal();
  is_distrusted_ = false;
  return destination_.note_failure();
}

void Dialer::log_refusal() const {
  std::string why = "its node.key lacks this node's first key";
  if (!is_distrusted_) {
    why = "the handshake failed with every key in node.key; that node probably has a different node.key";
    if (shared_->options.access->mode() == SecurityMode::require)
      why += ", or its ports are open (use --security prefer until all nodes are secure)";
  }
  refusals_->say(*shared_, "cannot connect to the node at " + endpoint_ + ": " + why);
}

bool Dialer::used_dropped_key() const {
  if (keys_.server_key.empty()) return false;
  const auto credentials = shared_->options.access->credentials();
  const auto is_listed = [&](const std::string& public_key) {
    return std::ranges::count(credentials->keys, public_key, &KeyPair::public_key) > 0;
  };
  return !is_listed(keys_.server_key) || !is_listed(keys_.own.public_key);
}

}  // namespace dkv::runtime
