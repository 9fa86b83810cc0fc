// What the HTTP API answers with: statuses, and JSON as text that ends with a newline. Never throws on
// content: bytes that are not UTF-8 are shown as U+FFFD.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

#include "messages/result.hpp"

namespace dkv::http {

/// On one line, unless `indent` is given.
std::string json_text(const nlohmann::ordered_json& json, int indent = -1);
nlohmann::ordered_json error_object(std::string_view code, std::string_view message);

/// The HTTP status that says best what a client can do about an error.
int http_status(Errc code);
/// {"error":{"code":…,"message":…}}
std::string error_json(std::string_view code, std::string_view message);
/// The same for a batch that is refused whole, with the index of the operation that is the reason.
std::string error_json(const Error& failure, std::size_t operation);
/// Adds that field to `object`, which is JSON with at least one field.
std::string with_error(std::string object, const Error& failure);

}  // namespace dkv::http
