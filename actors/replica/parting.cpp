#include "actors/replica/parting.hpp"

#include <algorithm>

#include "messages/admin/epoch_comparison.hpp"

namespace dkv {

namespace {

/// An epoch that began with a cut may have left acknowledged writes behind, on either side.
Proof proof_for_tail(Epoch common, const std::vector<EpochRange>& ours,
                     const std::vector<EpochRange>& theirs) {
  bool are_named = theirs.back().epoch > common;
  for (const auto* history : {&ours, &theirs}) {
    for (const EpochRange& range : *history) {
      if (range.epoch <= common) continue;
      if (range.is_cut) return Proof::missing;
      are_named = are_named && range.name != 0;
    }
  }
  return are_named ? Proof::given : Proof::unnamed;
}

}  // namespace

Parting find_parting(const std::vector<EpochRange>& ours, Seq commit, const std::vector<EpochRange>& theirs) {
  const Position head = head_of(ours);
  const bool has_names = !theirs.empty() && theirs.back().name != 0;
  Parting parting{last_common(ours, theirs)};
  if (!parting.common) {
    // Their history would list any committed epoch that is not older than its start.
    const bool is_unlisted = has_names && std::ranges::any_of(ours, [&](const EpochRange& range) {
                               return range.first <= commit && range.epoch >= theirs.front().epoch;
                             });
    parting.lacks_committed = is_unlisted || theirs.empty() || theirs.back().last < commit;
    const bool is_older = !parting.lacks_committed && has_unique_events(ours, theirs, commit) != Truth::yes;
    parting.proof = ours.back().name == 0 ? Proof::unnamed : is_older ? Proof::unknown : Proof::missing;
  } else if (parting.common == head) {
    parting.proof = has_names ? Proof::given : Proof::unnamed;
  } else {
    parting.lacks_committed = has_unique_events(ours, theirs, commit) == Truth::yes;
    parting.proof =
        parting.lacks_committed ? Proof::missing : proof_for_tail(parting.common->epoch, ours, theirs);
  }
  return parting;
}

}  // namespace dkv
