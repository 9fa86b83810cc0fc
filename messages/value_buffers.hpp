// Reuses the memory of the values in results. A batch of gets would otherwise allocate and free one buffer
// for each key, more than malloc's per-thread cache holds.
//
// Each thread has its own spare buffers. A buffer that is not given back is simply freed.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "messages/operation.hpp"

namespace dkv {

/// Enough for the results of a turn. With the next limit, a thread keeps at most 1 MiB.
inline constexpr std::size_t kMaxSpareValues = 1024;
/// Copying a larger value takes longer than allocating it.
inline constexpr std::size_t kMaxSpareValueBytes = 1024;

/// A copy of `value`, in a spare buffer if there is one.
std::string copy_value(std::string_view value);
/// Keeps the buffers of the values for copy_value(). The values are unspecified afterwards.
void recycle_values(std::vector<OperationResult>& results);

}  // namespace dkv
