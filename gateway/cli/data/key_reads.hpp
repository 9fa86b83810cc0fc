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

/// Calls `take` once for each key, in any order, until it fails. Repeats reads that fail for a temporary
/// reason, until none has succeeded for `patience`.
Result<void> read_keys(Client& client, std::span<const std::string_view> keys,
                       std::chrono::milliseconds patience, const TakeKeyRead& take);

/// The error of a read that has no answer.
Error key_read_error(std::string_view key, const OperationResult& result);

}  // namespace dkv::cli
