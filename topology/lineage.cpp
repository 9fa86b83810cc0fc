#include "topology/lineage.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "topology/raise.hpp"

namespace dkv {

namespace {

/// A register that has lost its folders restarts with new ones, a million versions after the newest that
/// any node remembers. A client may remember a somewhat newer one.
constexpr std::uint64_t kRegisterRestartGap = 500'000;
/// No series of restarts skips this many. The version was raised (raise.hpp), which keeps the keepers.
constexpr std::uint64_t kRaiseGap = 100'000'000;
/// Raised versions count microseconds, so two clusters raised in the same minutes may be any distance apart.
/// Then only a gap this close to a whole number of millions counts as a restart.
constexpr std::uint64_t kRaisedRestartSlack = 1'000;

bool may_be_restart(std::uint64_t older_version, std::uint64_t gap) {
  if (gap < kRegisterRestartGap || gap >= kRaiseGap) return false;
  return !is_raised(older_version) || (gap + kRaisedRestartSlack) % kRestartStep <= 2 * kRaisedRestartSlack;
}

/// Whether `newer` claims that one of its keepers was already in office at the version of `older`.
bool reaches_back_to(const Lineage& newer, const Lineage& older) {
  return !may_be_restart(older.version, newer.version - older.version) &&
         std::any_of(newer.keepers.begin(), newer.keepers.end(),
                     [&](const Keeper& keeper) { return keeper.since <= older.version; });
}

}  // namespace

Lineage lineage_of(const Topology& topology) {
  Lineage lineage{topology.id, topology.version};
  lineage.site = topology.site;
  std::copy_if(topology.keepers.begin(), topology.keepers.end(), std::back_inserter(lineage.keepers),
               [](const Keeper& keeper) { return keeper.incarnation != 0; });
  return lineage;
}

bool has_register_restarted(const Topology& topology) {
  return topology.format_8 ? topology.is_rebuilt : topology.version > kRegisterRestartGap;
}

bool share_a_keeper(const Lineage& one, const Lineage& other) {
  const auto has_same_folder = [](const Keeper& a, const Keeper& b) {
    return a.incarnation == b.incarnation;
  };
  return one.id == other.id &&
         std::ranges::find_first_of(one.keepers, other.keepers, has_same_folder) != one.keepers.end();
}

Membership membership_of(const Lineage& other, const Lineage& known) {
  if (other.id != known.id || other.site != known.site) return Membership::foreign;
  if (known.keepers.empty()) return Membership::confirmed;
  if (other.keepers.empty()) return Membership::unconfirmed;
  if (share_a_keeper(other, known)) return Membership::confirmed;
  if (other.version > known.version)
    return reaches_back_to(other, known) ? Membership::foreign : Membership::confirmed;
  return reaches_back_to(known, other) ? Membership::foreign : Membership::unconfirmed;
}

bool is_other_site(Lineage other, const Lineage& known) {
  return std::exchange(other.site, known.site) != known.site &&
         membership_of(other, known) == Membership::confirmed;
}

}  // namespace dkv
