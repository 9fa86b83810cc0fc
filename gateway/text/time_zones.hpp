// The meaning of common time zone abbreviations. The tz database cannot tell, because it maps only from
// places to abbreviations, and it may not be installed.
#pragma once

#include <optional>
#include <string_view>
#include <utility>

namespace dkv {

/// Seconds east of UTC, for a lowercase abbreviation. The North American ones are those of RFC 5322. CST,
/// IST, AST and others that are widely used for several zones have none.
inline std::optional<int> zone_offset_s(std::string_view abbreviation) {
  constexpr std::pair<std::string_view, double> kHours[] = {
      {"hst", -10},  {"akst", -9}, {"akdt", -8},   {"pst", -8},   {"pdt", -7},  {"mst", -7},   {"mdt", -6},
      {"cdt", -5},   {"est", -5},  {"edt", -4},    {"nst", -3.5}, {"adt", -3},  {"ndt", -2.5}, {"wet", 0},
      {"west", 1},   {"bst", 1},   {"cet", 1},     {"wat", 1},    {"cest", 2},  {"eet", 2},    {"cat", 2},
      {"sast", 2},   {"eest", 3},  {"eat", 3},     {"idt", 3},    {"msk", 3},   {"pkt", 5},    {"wib", 7},
      {"wita", 8},   {"hkt", 8},   {"sgt", 8},     {"awst", 8},   {"wit", 9},   {"jst", 9},    {"kst", 9},
      {"acst", 9.5}, {"aest", 10}, {"acdt", 10.5}, {"aedt", 11},  {"nzst", 12}, {"nzdt", 13}};
  for (const auto& [name, hours] : kHours) {
    if (name == abbreviation) return static_cast<int>(hours * 3600);
  }
  return std::nullopt;
}

}  // namespace dkv
