#include "actors/runtime/zmq/peer/peer_admission.hpp"

#include <algorithm>

#include "topology/check.hpp"

namespace dkv::runtime {

namespace {

/// The last messages of a node's earlier processes may arrive after the first of its current one.
constexpr std::size_t kAdmittedPerNode = 4;
/// Above this many node ids, only those with an admitted process are kept.
constexpr std::size_t kMaxClaimedIds = 4 * kMaxNodes;
/// A blank node repeats its identity until it is answered. After so many, the answers go to another machine.
constexpr unsigned kBlankMessagesOfStranger = 15;

ClusterIdentity identity_in(const peer::Identity& message, std::uint64_t cluster) {
  ClusterIdentity identity{message.founders, {cluster, message.version}};
  identity.lineage.site = message.site;
  for (const peer::KeeperIdentity& keeper : message.keepers)
    identity.lineage.keepers.push_back({NodeId{}, keeper.incarnation, keeper.since});
  return identity;
}

}  // namespace

bool PeerAdmission::Claims::is_admitted(std::uint64_t process) const {
  return std::ranges::find(admitted, process) != admitted.end();
}

void PeerAdmission::Claims::admit(std::uint64_t process) {
  if (is_admitted(process)) return;
  if (admitted.size() == kAdmittedPerNode) admitted.pop_front();
  admitted.push_back(process);
}

peer::Identity PeerAdmission::identity_for(NodeId to) const {
  peer::Identity message;
  message.founders = identity_.founders;
  message.version = identity_.lineage.version;
  message.site = identity_.lineage.site;
  for (const Keeper& keeper : identity_.lineage.keepers)
    message.keepers.push_back({keeper.incarnation, keeper.since});
  if (const auto claims = claims_.find(to); claims != claims_.end()) message.echo = claims->second.blank;
  return message;
}

PeerAdmission::Verdict PeerAdmission::take(NodeId from, std::uint64_t process,
                                           const peer::Identity& message) {
  if (claims_.size() >= kMaxClaimedIds)
    std::erase_if(claims_, [](const auto& one) { return one.second.admitted.empty(); });
  Claims& claims = claims_[from];
  const ClusterIdentity other = identity_in(message, identity_.lineage.id);
  if (other.is_blank()) return take_blank(claims, process);
  if (claims.blank == process) claims.blank = 0;
  const bool is_echo = message.echo == process_;
  if (identity_.is_blank() && is_echo) identity_ = other;
  const Membership membership = membership_of(other, identity_);
  if (identity_.is_blank() || membership == Membership::foreign) {
    std::erase(claims.admitted, process);
    claims.refused = process;
    claims.refused_identity = other;
    return {.is_stranger = !identity_.is_blank(), .is_other_site = is_other_site(other, identity_)};
  }
  if (membership == Membership::confirmed) identity_.add_founders(other.founders);
  // A new process may have refused this node while it was blank, and then got its identity from a third one.
  const bool is_new = !claims.is_admitted(process);
  claims.admit(process);
  return {.needs_answer = is_echo || is_new};
}

PeerAdmission::Verdict PeerAdmission::take_blank(Claims& claims, std::uint64_t process) {
  claims.blank_messages = claims.blank == process ? claims.blank_messages + 1 : 1;
  claims.blank = process;
  if (identity_.is_blank()) {  // the cluster is being bootstrapped
    claims.blank_messages = 0;
    claims.admit(process);
    return {};
  }
  return {.is_stranger = claims.blank_messages >= kBlankMessagesOfStranger, .needs_answer = true};
}

std::optional<ClusterIdentity> PeerAdmission::identity_of(NodeId from, std::uint64_t process) const {
  const auto claims = claims_.find(from);
  if (claims == claims_.end()) return std::nullopt;
  if (claims->second.is_admitted(process)) return identity_;
  if (claims->second.refused == process) return claims->second.refused_identity;
  return std::nullopt;
}

bool PeerAdmission::admits(NodeId from, std::uint64_t process) const {
  const auto claims = claims_.find(from);
  return claims != claims_.end() && claims->second.is_admitted(process);
}

}  // namespace dkv::runtime
