// Reads many keys with their leases and content types, but holds few values in memory at a time.
#pragma once

#include <chrono>
#include <functional>
#include <span>
#include <string_view>

#include "gateway/client/client.hpp"

namespace dkv::cli {

/// Gets a key's index and its result, which may be an error.
using TakeKeyRead = std::function<Result<void>(std::size_t, OperationResult&)>;
/// Gets a key's index and a result that has only the size of its value. Returns whether to fetch the value.
using NeedsValue = std::function<bool(std::size_t, const OperationResult&)>;

inline bool needs_no_value(std::size_t /*index*/, const OperationResult& /*found*/) { return false; }

/// Calls `take` once for each key, in any order, until it fails. Repeats reads that fail for a temporary
/// reason, until none has succeeded for `patience`. With `needs_value`, a value that is longer than a key
/// may be omitted.
Result<void> read_keys(Client& client, std::span<const std::string_view> keys,
                       std::chrono::milliseconds patience, const TakeKeyRead& take,
                       const NeedsValue& needs_value = {});

/// The error of a read that has no answer.
Error key_read_error(std::string_view key, const OperationResult& result);

}  // namespace dkv::cli
