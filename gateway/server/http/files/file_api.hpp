// /v1/files/{key}: the records of /v1/kv, for programs that take only a base URL. Each request is translated
// into one of /v1/kv, so it has the same checks and limits, and holds no thread while it waits.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "gateway/server/http/kv/key_api.hpp"

namespace dkv::http {

inline constexpr std::string_view kFilePrefix = "/v1/files/";

/// A request of /v1/files in the terms of /v1/kv.
struct FileCall {
  /// Errors: bad_request for an invalid `ttl`, `ID` or method, or a path that Terraform cannot use.
  static Result<FileCall> read(const Request& request, const Target& target);

  /// Valid while this object is.
  Target target() const { return {path, path, {}}; }

  Request request;  // POST and lock requests have become PUT
  std::string path;
  std::string_view method;  // as the client means it
  Ttl ttl{};
  std::optional<std::string> lock_id{};  // the parameter ID
};

/// On this route only, replaces the challenge of a 401 with that of Basic authentication.
void challenge_for_file(const Request& request, Answer& refusal);

/// Like KeyApi::begin(), for a request of /v1/files.
KeyApi::Begun begin_file(KeyApi& keys, const AuthorizedBackend& backend, const Request& request,
                         const Target& target, bool may_wait);

}  // namespace dkv::http
