#include "topology/identity.hpp"

#include <algorithm>

#include "messages/limits.hpp"

namespace dkv {

namespace {

Founders incarnations_of(const Lineage& lineage) {
  Founders incarnations;
  incarnations.reserve(lineage.keepers.size());
  for (const Keeper& keeper : lineage.keepers) incarnations.push_back(keeper.incarnation);
  return incarnations;
}

Founders founders_and_keepers(const ClusterIdentity& identity) {
  Founders all = incarnations_of(identity.lineage);
  all.insert(all.end(), identity.founders.begin(), identity.founders.end());
  return all;
}

}  // namespace

void ClusterIdentity::add_founders(const Founders& more) {
  for (const std::uint64_t founder : more) {
    if (founders.size() < kMaxFounders && std::ranges::find(founders, founder) == founders.end())
      founders.push_back(founder);
  }
}

void ClusterIdentity::learn(const Topology& topology) {
  const Founders earlier = incarnations_of(lineage);
  const std::uint64_t site = lineage.site;
  lineage = lineage_of(topology);
  lineage.site = site;
  if (!founders.empty()) return;
  add_founders(earlier);
  add_founders(incarnations_of(lineage));
}

Membership membership_of(const ClusterIdentity& other, const ClusterIdentity& own) {
  if (other.lineage.id != own.lineage.id) return Membership::foreign;
  // A blank node has yet to adopt a site.
  if (own.is_blank()) return Membership::confirmed;
  if (other.is_blank()) return Membership::unconfirmed;
  if (other.lineage.site != own.lineage.site) return Membership::foreign;
  const Founders theirs = founders_and_keepers(other);
  if (std::ranges::find_first_of(theirs, founders_and_keepers(own)) != theirs.end())
    return Membership::confirmed;
  if (!other.founders.empty() && !own.founders.empty()) return Membership::foreign;
  if (own.lineage.keepers.empty() && !own.founders.empty()) return Membership::unconfirmed;
  return membership_of(other.lineage, own.lineage);
}

bool is_other_site(ClusterIdentity other, const ClusterIdentity& own) {
  if (membership_of(other, own) != Membership::foreign) return false;
  other.lineage.site = own.lineage.site;
  return membership_of(other, own) != Membership::foreign;
}

bool ReportedTopology::is_foreign_to(const ClusterIdentity& own) const {
  return topology && membership_of(identity(), own) == Membership::foreign;
}

bool ReportedTopology::is_other_site_of(const ClusterIdentity& own) const {
  return topology && is_other_site(identity(), own);
}

}  // namespace dkv
