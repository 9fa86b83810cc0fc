// Raised versions (B9). A cluster that is rebuilt from a backup or an export would count its epochs from 1
// again, and repeat the record versions of the cluster that it replaces. So its topology version is first
// raised to the Unix time in microseconds, which no earlier cluster has reached.
#pragma once

#include <cstdint>

#include "topology/plan/plan.hpp"

namespace dkv {

/// The start of 2020. No cluster counts this far by itself.
inline constexpr std::uint64_t kFirstRaisedVersion = 1'577'836'800'000'000;
/// The start of 2200. Versions stay far below 2^53, so that JSON readers hold them exactly.
inline constexpr std::uint64_t kLastRaisedVersion = 7'258'118'400'000'000;

/// Applies to topology versions and to epochs.
constexpr bool is_raised(std::uint64_t version) { return version >= kFirstRaisedVersion; }

/// Plans ControlAction::raise_epochs. The change has no layout edit, so the topology keeps its format.
/// Errors: bad_request if `version` is out of range.
Result<Step> next_raise_step(const Topology& topology, std::uint64_t version);

}  // namespace dkv
