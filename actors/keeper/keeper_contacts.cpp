#include "actors/keeper/keeper_contacts.hpp"

#include <algorithm>

namespace dkv {

Duration KeeperContacts::silence(NodeId keeper, TimePoint now) const {
  const auto heard = heard_.find(keeper);
  return now - (heard == heard_.end() ? started_ : heard->second.at);
}

KeeperContacts::Folders KeeperContacts::recent(TimePoint now) const {
  Folders folders;
  for (const auto& [node, heard] : heard_) {
    if (now - heard.at < longest_silence(node)) folders[node] = heard.identity;
  }
  return folders;
}

/// A slow keeper answers nothing while it syncs for this node's rounds.
Duration KeeperContacts::longest_silence(NodeId keeper) const {
  return proposer_.is_needed() ? std::max(kIsolatedAfter, proposer_.keeper_times().patience({keeper}))
                               : kIsolatedAfter;
}

}  // namespace dkv
