// Backslash escapes in tab-separated text, as PostgreSQL's COPY defines them. MySQL and jq write subsets.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace dkv::cli {

inline constexpr std::string_view kTsvNull = "\\N";

/// Whether the cell is NULL, or has an escape that these programs write.
bool has_tsv_escape(std::string_view cell);

/// Whether \0 comes before an octal digit. jq and MySQL mean NUL and that digit, but COPY reads one byte.
bool has_ambiguous_tsv_escape(std::string_view cell);

/// The bytes that the cell stands for. Nothing if it is NULL.
std::optional<std::string> unescape_tsv_cell(std::string_view cell);

}  // namespace dkv::cli
