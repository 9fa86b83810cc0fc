#include "gateway/common/json/json.hpp"

#include <nlohmann/json.hpp>

#include "gateway/text/escaping.hpp"

namespace dkv::http {

std::string json_text(const nlohmann::ordered_json& json, int indent) {
  constexpr auto kReplace = nlohmann::ordered_json::error_handler_t::replace;
  return escape_json_controls(json.dump(indent, ' ', false, kReplace)) + "\n";
}

nlohmann::ordered_json error_object(std::string_view code, std::string_view message) {
  return {{"error", {{"code", code}, {"message", message}}}};
}

int http_status(Errc code) {
  switch (code) {
    case Errc::ok:
      return 200;
    case Errc::not_found:
      return 404;
    case Errc::moved:
      return 307;
    case Errc::bad_request:
    case Errc::wrong_version:
      return 400;
    case Errc::unauthenticated:
      return 401;
    case Errc::forbidden:
      return 403;
    case Errc::lease_ended:
      return 410;
    case Errc::condition_failed:
      return 412;
    case Errc::not_a_counter:
    case Errc::aborted:
      return 409;
    case Errc::too_large:
      return 413;
    case Errc::reused:
      return 422;
    case Errc::overloaded:
      return 429;
    case Errc::unavailable:
    case Errc::repeat:
      return 503;
    case Errc::unknown_outcome:
      return 504;
    case Errc::disk_full:
      return 507;
    case Errc::io_error:
    case Errc::corrupt:
    case Errc::in_use:
    case Errc::internal:
      return 500;
  }
  return 500;
}

std::string error_json(std::string_view code, std::string_view message) { return json_text(error_object(code, message)); }

std::string error_json(const Error& failure, std::size_t operation) {
  nlohmann::ordered_json json = error_object(name_of(failure.code), failure.message);
  json["error"]["operation"] = operation;
  return json_text(json);
}

std::string with_error(std::string object, const Error& failure) {
  object.resize(object.rfind('}'));
  object.append(",").append(error_json(name_of(failure.code), failure.message), 1);
  return object;
}

}  // namespace dkv::http
