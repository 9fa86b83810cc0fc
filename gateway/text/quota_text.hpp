// Quotas as people type and read them, for the command line, the HTTP API and `status`.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "gateway/text/escaping.hpp"
#include "messages/result.hpp"
#include "messages/text/size_text.hpp"

namespace dkv {

/// A small number without a unit was probably meant as MiB or GiB, and would evict a whole cache. Errors:
/// bad_request.
inline Result<std::uint64_t> read_quota_size(const std::string& text) {
  const auto bytes = parse_size(text);
  const auto wrong = [&](const char* why) { return Error{Errc::bad_request, '"' + text + "\" " + why}; };
  if (!bytes) return wrong("is not a size below 8 PiB, such as 500MiB, 10GiB or 1.5T");
  if (*bytes == 0)
    return wrong("is ambiguous: for no limit remove the quota, and to refuse all new data give 1B");
  const bool lacks_unit = !parse_size(text, 0);
  if (lacks_unit && (*bytes < 1024 || text.find('.') != std::string::npos))
    return wrong("needs a unit, such as B, MiB or GiB");
  return *bytes;
}

/// What follows "the quota on" in a message.
inline std::string quota_subject(std::string_view prefix) {
  return prefix.empty() ? "all keys" : '"' + escape_controls(prefix) + '"';
}

inline Error no_such_quota(std::string_view prefix) {
  return {Errc::not_found, "there is no quota on " + quota_subject(prefix) + ", so nothing was removed"};
}

}  // namespace dkv
