// The one comparison of two copies of a shard: does one have events that the other lacks?
//
// One primary writes all events of an epoch, so two copies that share an event share all earlier ones. Two
// epochs are the same if their numbers are, and their names do not differ (N1). The functions are pure, and
// accept anything that a peer has sent.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "messages/ids.hpp"

namespace dkv {

/// The latest epochs of a copy, oldest first. Empty for a copy without events.
using EpochRanges = std::vector<EpochRange>;

enum class Truth : std::uint8_t { no, unknown, yes };

/// The last event. Zero if there is none.
Position head_of(const EpochRanges& copy);

/// The last event that both have, or nothing if they part before what both remember. If either has names, the
/// result may lie before the first range of the other. Takes at most the product of their lengths.
std::optional<Position> last_common(const EpochRanges& ours, const EpochRanges& theirs);

/// Whether `copy` has events up to `upto` that `other` lacks. Unknown if they are older than all that `other`
/// remembers.
Truth has_unique_events(const EpochRanges& copy, const EpochRanges& other, Seq upto = Seq{UINT64_MAX});

}  // namespace dkv
