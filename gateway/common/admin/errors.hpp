// Errors that every client of the coordinator reports in the same way.
#pragma once

#include <string>

#include "messages/result.hpp"

namespace dkv {

/// Nothing was executed.
inline Error too_many_requests() {
  return {Errc::overloaded, "too many requests to other nodes are in progress; retry later"};
}

/// Whether the same request may succeed a moment later.
inline bool is_transient(const Error& error) {
  return error.code == Errc::unavailable || error.code == Errc::unknown_outcome ||
         error.code == Errc::overloaded;
}

/// A node that refuses this node's key says nothing about the caller's token.
inline void blame_node_key(Errc& code, std::string& message) {
  if (code != Errc::unauthenticated) return;
  code = Errc::unavailable;
  message = "this node cannot log in to another node: " + message;
}

}  // namespace dkv
