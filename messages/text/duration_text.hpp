// The grammar of durations, for all routes, commands and files.
//
//   duration = number | (number unit)+      spaces may stand between the parts
//   unit     = "ms" | the start of "second", "minute", "hour", "hr", "day" or "week", or their plurals
//
// Units are lowercase, because "1M" may mean a month.
#pragma once

#include <chrono>
#include <optional>
#include <string_view>

namespace dkv {

/// Rounds up to milliseconds. Nothing if the text is malformed. `bare_unit` is that of a number without a
/// unit. By default such a number must be 0, which is the same in all units.
std::optional<std::chrono::milliseconds> parse_duration(std::string_view text,
                                                        std::chrono::milliseconds bare_unit = {});

}  // namespace dkv
