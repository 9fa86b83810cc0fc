#include "gateway/text/operation_text.hpp"

namespace dkv {

namespace {

Result<Position> version_in(std::string_view name, std::string_view tag) {
  const bool is_quoted = tag.size() >= 2 && tag.front() == '"' && tag.back() == '"';
  const auto version = is_quoted ? parse_position(tag.substr(1, tag.size() - 2)) : std::nullopt;
  if (version) return *version;
  return Error{Errc::bad_request, std::string(name) + " must be one quoted ETag, such as \"7-1042\", or *"};
}

}  // namespace

Result<ReadMode> parse_read_mode(const std::string* value) {
  if (!value || *value == "linearizable") return ReadMode::linearizable;
  if (*value == "replica") return ReadMode::replica;
  return Error{Errc::bad_request, "the parameter 'read' must be 'linearizable' or 'replica'"};
}

Result<AckMode> parse_ack_mode(const std::string* value) {
  if (!value || *value == "committed") return AckMode::committed;
  if (*value == "local") return AckMode::local;
  return Error{Errc::bad_request, "the parameter 'ack' must be 'committed' or 'local'"};
}

Result<Condition> parse_condition(std::optional<std::string_view> if_match,
                                  std::optional<std::string_view> if_none_match) {
  if (if_match && if_none_match) {
    return Error{Errc::bad_request, "If-Match and If-None-Match cannot be combined in this request"};
  }
  if (if_none_match) {
    if (*if_none_match == "*") return Condition{Condition::Kind::missing};
    return Error{Errc::bad_request, "If-None-Match must be * in this request"};
  }
  if (!if_match) return Condition{};
  if (*if_match == "*") return Condition{Condition::Kind::exists};
  const auto version = version_in("If-Match", *if_match);
  if (!version) return version.error();
  return Condition{Condition::Kind::version, *version};
}

}  // namespace dkv
