#include "topology/lineage.hpp"

#include <algorithm>
#include <iterator>

namespace dkv {

namespace {

/// A register that has lost its folders restarts with new ones, a million versions after the newest that
/// any node remembers. A client may remember a somewhat newer one.
constexpr std::uint64_t kRegisterRestartGap = 500'000;
/// No series of restarts skips this many. The version was raised (raise.hpp), which keeps the keepers.
constexpr std::uint64_t kRaiseGap = 100'000'000;

/// Whether `newer` claims that one of its keepers was already in office at the version of `older`.
bool reaches_back_to(const Lineage& newer, const Lineage& older) {
  const std::uint64_t gap = newer.version - older.version;
  return (gap < kRegisterRestartGap || gap >= kRaiseGap) &&
         std::any_of(newer.keepers.begin(), newer.keepers.end(),
                     [&](const Keeper& keeper) { return keeper.since <= older.version; });
}

}  // namespace

Lineage lineage_of(const Topology& topology) {
  Lineage lineage{topology.id, topology.version};
  std::copy_if(topology.keepers.begin(), topology.keepers.end(), std::back_inserter(lineage.keepers),
               [](const Keeper& keeper) { return keeper.incarnation != 0; });
  return lineage;
}

bool has_register_restarted(const Topology& topology) { return topology.version > kRegisterRestartGap; }

Membership membership_of(const Lineage& other, const Lineage& known) {
  if (other.id != known.id) return Membership::foreign;
  if (known.keepers.empty()) return Membership::confirmed;
  if (other.keepers.empty()) return Membership::unconfirmed;
  const auto shared = std::find_first_of(
      other.keepers.begin(), other.keepers.end(), known.keepers.begin(), known.keepers.end(),
      [](const Keeper& a, const Keeper& b) { return a.incarnation == b.incarnation; });
  if (shared != other.keepers.end()) return Membership::confirmed;
  if (other.version > known.version)
    return reaches_back_to(other, known) ? Membership::foreign : Membership::confirmed;
  return reaches_back_to(known, other) ? Membership::foreign : Membership::unconfirmed;
}

}  // namespace dkv
