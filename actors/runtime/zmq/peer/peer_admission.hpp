// Decides which processes are nodes of this cluster. The peer and events ports ignore all others.
//
// Each process has a random number, which is part of its connections' routing ids. Its first message on a
// connection is a peer::Identity.
//
// A blank node has no identity to show, and any cluster may call at its address. So it adopts an identity
// only from a node that repeats its number, which it sends only to the addresses in its own topology. That
// node in turn repeats the number only to the address in its topology.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "messages/peer/peer.hpp"
#include "topology/identity.hpp"

namespace dkv::runtime {

/// Of a sender that has not named its process. It is never admitted.
inline constexpr std::uint64_t kNoProcess = 0;

class PeerAdmission {
 public:
  /// `process` must not be kNoProcess.
  PeerAdmission(ClusterIdentity identity, std::uint64_t process)
      : identity_(std::move(identity)), process_(process) {}

  const ClusterIdentity& identity() const { return identity_; }
  std::uint64_t process() const { return process_; }
  /// Takes a topology from the register.
  void learn(const Topology& topology) { identity_.learn(topology); }

  /// This node's message for `to`, without its address.
  peer::Identity identity_for(NodeId to) const;

  struct Verdict {
    bool is_stranger = false;
    bool needs_answer = false;   // send identity_for() to that node
    bool is_other_site = false;  // the stranger belongs to this cluster, or to a copy of it
  };
  /// May change identity().
  Verdict take(NodeId from, std::uint64_t process, const peer::Identity& message);
  /// What a process reported last, admitted or not. Nothing if that is no longer known.
  std::optional<ClusterIdentity> identity_of(NodeId from, std::uint64_t process) const;

  /// For every other peer message, and for the frames of a publisher at that node's address.
  bool admits(NodeId from, std::uint64_t process) const;

 private:
  /// The processes that claim one node id.
  struct Claims {
    std::deque<std::uint64_t> admitted;  // the newest last
    std::uint64_t blank = 0;             // waits for its number to be repeated
    unsigned blank_messages = 0;
    std::uint64_t refused = 0;
    ClusterIdentity refused_identity;

    bool is_admitted(std::uint64_t process) const;
    void admit(std::uint64_t process);
  };

  Verdict take_blank(Claims& claims, std::uint64_t process);

  ClusterIdentity identity_;
  std::uint64_t process_;
  std::map<NodeId, Claims> claims_;
};

}  // namespace dkv::runtime
