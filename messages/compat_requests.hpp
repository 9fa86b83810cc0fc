// What a client sends instead of a request that a node has refused.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "messages/rpc.hpp"

namespace dkv::compat {

/// The operations to send in place of an atomic batch that failed, and asked for content types: those may
/// have exceeded a limit. Nothing if the results are final.
std::optional<std::vector<Operation>> without_types(const rpc::Request& request,
                                                    std::span<const OperationResult> results);

}  // namespace dkv::compat
