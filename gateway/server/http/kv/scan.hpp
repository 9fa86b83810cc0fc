// GET and DELETE /v1/kv: which records are meant. gateway/docs/http.md has the parameters.
#pragma once

#include <string>

#include "gateway/server/http/protocol/target.hpp"
#include "messages/scan.hpp"

namespace dkv::http {

/// A parameter that is true, false or left out. Errors: bad_request.
Result<bool> read_flag(const Parameters& parameters, const char* name);
/// For flags that do not apply to a request. Generated clients send them with their default.
/// Errors: bad_request, with `problem`, if one is true.
Result<void> expect_false(const Parameters& parameters, std::initializer_list<const char*> names, const char* problem);
/// The same for a flag that deletes data or changes the cluster: "name=" is an error too.
Result<bool> read_confirmation(const Parameters& parameters, const char* name);
/// A whole number from `min` to `max`, or `if_absent`. Errors: bad_request.
Result<std::uint64_t> read_whole_number(const Parameters& parameters, const char* name, std::uint64_t max,
                                    std::uint64_t if_absent = 0, std::uint64_t min = 1);

/// From the query. Errors: bad_request.
Result<ScanOptions> read_scan(const Target& target);
struct RemoveAsked {
  RemoveOptions options;
  AckMode ack = AckMode::committed;
};
Result<RemoveAsked> read_remove(const Target& target);

}  // namespace dkv::http
