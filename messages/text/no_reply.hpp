// What is told to who asked a node and got no reply in time.
#pragma once

#include <algorithm>

#include "messages/rpc.hpp"

namespace dkv::rpc {

/// Whether a request has operations that write: without a reply nobody knows whether they were done.
inline bool has_writes(const Request& request) {
  return std::any_of(request.operations.begin(), request.operations.end(), writes);
}

inline Error no_reply(bool has_writes) {
  if (has_writes) {
    return {Errc::unknown_outcome, "request timed out; the write may have been applied, or may still be"};
  }
  return {Errc::unavailable, "request timed out; retry"};
}

}  // namespace dkv::rpc
