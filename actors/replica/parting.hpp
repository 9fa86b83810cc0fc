// Where a replica's history parts from its primary's, and what the names of their epochs prove about the
// rest.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "messages/ids.hpp"

namespace dkv {

/// N2: whether data that a replica is about to discard is safe to lose.
enum class Proof : std::uint8_t {
  unnamed,  ///< the epochs in question have no names, so R29 decides
  given,    ///< the primary's history contains it, or ordinary failovers ended it before it was committed
  unknown,  ///< nothing shows a loss, but it is older than the primary's list of epochs or of cuts
  missing,
};

struct Parting {
  /// The last event of both. Nothing if they part before what both remember.
  std::optional<Position> common;
  /// The primary lacks events that the replica knows to be committed (R23).
  bool lacks_committed = false;
  /// For the events after `common`. If there are none, or no common event, for the whole copy.
  Proof proof = Proof::unnamed;
};

/// Both histories are as EpochList::history_with() gives them. `commit` is the replica's. Requires
/// !ours.empty(); `theirs` may be anything that a peer sent.
Parting find_parting(const std::vector<EpochRange>& ours, Seq commit, const std::vector<EpochRange>& theirs);

}  // namespace dkv
