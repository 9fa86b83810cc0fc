// Checks untrusted JSON before it is parsed into a tree. A tree takes many times the memory of its text. So
// does a syntax error: nlohmann quotes all input since the last string or number began, several times, and
// with eight bytes for each newline.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace dkv::http {

struct JsonLimits {
  std::size_t depth = 0;
  std::size_t elements = 0;  // of all arrays and objects together
};

enum class JsonVerdict : std::uint8_t { valid, malformed, too_complex };

/// Takes linear time, and memory in proportion to `limits.elements` only.
JsonVerdict check_json(std::string_view text, const JsonLimits& limits);

}  // namespace dkv::http
