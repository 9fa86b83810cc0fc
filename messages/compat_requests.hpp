// What a client does about nodes of older releases. The wire has no error code for "I am too old": such a
// node fails the whole request as bad_request. Only this file knows that, and what to send instead.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "messages/rpc.hpp"

namespace dkv::compat {

/// Whether `error`, the failure of a whole request, may mean that the node's release lacks the request.
/// It does if the request is one that a current node never refuses as invalid.
inline bool lacks_request(const Error& error) { return error.code == Errc::bad_request; }

/// Takes the newest detail out of a status, topology or scan request that a node lacks. Returns false, and
/// changes nothing, if there is no older form.
bool drop_newest_detail(rpc::Request& request);

/// The operations to send in place of an atomic batch that failed, and asked for content types: those may
/// have exceeded a limit, or the primary's release knows none. Nothing if the results are final.
std::optional<std::vector<Operation>> without_types(const rpc::Request& request,
                                                    std::span<const OperationResult> results);

}  // namespace dkv::compat
