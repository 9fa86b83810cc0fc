// Reads the modes and the condition of an operation from a URL, a header or a batch.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "messages/operation.hpp"
#include "messages/result.hpp"

namespace dkv {

/// The parameters `read` and `ack`; nullptr where they were not given. Errors: bad_request.
Result<ReadMode> parse_read_mode(const std::string* value);
Result<AckMode> parse_ack_mode(const std::string* value);

/// If-Match is one version or *, and If-None-Match is *. Errors: bad_request for anything else, and for both.
Result<Condition> parse_condition(std::optional<std::string_view> if_match,
                                  std::optional<std::string_view> if_none_match);

}  // namespace dkv
