#include "gateway/server/http/protocol/conditions.hpp"

#include <algorithm>
#include <charconv>

#include "gateway/text/epoch_text.hpp"

namespace dkv::http {

namespace {

constexpr std::string_view kAny = "*";
constexpr std::string_view kNew = "new";  // X-Session

/// Takes away commas and white space: a list may have empty places (RFC 9110, 5.6.1).
void skip_separators(std::string_view& list) {
  list.remove_prefix(std::min(list.find_first_not_of(", \t"), list.size()));
}

Result<Tags> tags_in(std::string_view name, std::string_view list, bool takes_weak) {
  if (list == kAny) return Tags{true};
  const Error wrong{Errc::bad_request,
                    std::string(name) + R"( must be a list of quoted ETags, such as "7-1042", or *)"};
  Tags tags;
  skip_separators(list);
  if (list.empty()) return wrong;
  while (!list.empty()) {
    const bool is_weak = list.starts_with("W/");
    if (is_weak) list.remove_prefix(2);
    const auto end = list.starts_with('"') ? list.find('"', 1) : list.npos;
    if (end == list.npos) return wrong;
    const auto version = parse_position(list.substr(1, end - 1));
    if (version && (takes_weak || !is_weak)) tags.versions.push_back(*version);
    list.remove_prefix(end + 1);
    const std::size_t left = list.size();
    skip_separators(list);
    if (!list.empty() && list.size() == left) return wrong;  // nothing parts it from the next
  }
  return tags;
}

}  // namespace

bool Tags::has(Position present) const {
  return any || std::find(versions.begin(), versions.end(), present) != versions.end();
}

std::optional<Condition> Preconditions::for_write(Position present) const {
  if (present == Position{}) {
    if (wanted) return std::nullopt;
    return Condition{Condition::Kind::missing};
  }
  if ((wanted && !wanted->has(present)) || known.has(present)) return std::nullopt;
  // Versions only rise. If every later one passes too, the write need not race with other writers.
  const auto is_past = [&](Position version) { return version < present; };
  if ((!wanted || wanted->any) && std::all_of(known.versions.begin(), known.versions.end(), is_past))
    return Condition{Condition::Kind::exists};
  return Condition{Condition::Kind::version, present};
}

EtagText::EtagText(const Position& version) {
  constexpr int kMaxDigits = 20;
  char* next = text_.data();
  *next++ = '"';
  next = write_epoch(next, version.epoch);
  *next++ = '-';
  next = std::to_chars(next, next + kMaxDigits, version.seq.value).ptr;
  *next++ = '"';
  size_ = static_cast<std::size_t>(next - text_.data());
}

Result<Preconditions> read_condition(const Fields& fields) {
  Preconditions condition;
  if (fields.if_match) {
    auto wanted = tags_in("If-Match", *fields.if_match, false);
    if (!wanted) return wanted.error();
    condition.wanted = std::move(*wanted);
  }
  if (fields.if_none_match) {
    auto known = tags_in("If-None-Match", *fields.if_none_match, true);
    if (!known) return known.error();
    condition.known = std::move(*known);
  }
  return condition;
}

Result<void> expect_known_conditions(const Fields& fields, bool has_etag) {
  if (!has_etag && (fields.if_match || fields.if_none_match)) {
    return Error{Errc::bad_request,
                 "If-Match and If-None-Match apply only to a request for one key. In a batch, give an "
                 "operation 'if_match' or 'if_none_match'"};
  }
  // If-Unmodified-Since is ignored, because keys have no date (RFC 9110, 13.1.4).
  if (fields.has_webdav_if)
    return Error{Errc::bad_request, "the condition If is not supported; use If-Match with a key's ETag"};
  return {};
}

Result<std::shared_ptr<Session>> session_of(const Fields& fields) {
  if (!fields.session) return std::shared_ptr<Session>();
  auto session = parse_session(*fields.session == kNew ? "" : *fields.session);
  if (session) return std::make_shared<Session>(std::move(*session));
  return Error{Errc::bad_request,
               "X-Session must be 'new' or the value from an earlier response, such as 12;1:7-1042"};
}

std::string session_text(const Session& session) {
  return session == Session{} ? std::string(kNew) : to_string(session);
}

namespace {
std::string_view without_quotes(std::string_view name) {
  const bool is_quoted = name.size() >= 2 && name.front() == '"' && name.back() == '"';
  return is_quoted ? name.substr(1, name.size() - 2) : name;
}
}  // namespace

std::string_view idempotency_key_of(const Fields& fields) {
  return without_quotes(fields.idempotency_key.value_or(""));
}

Result<OnceId> once_id(const Fields& fields) {
  return fields.idempotency_key ? once_id(*fields.idempotency_key) : OnceId{};
}

Result<OnceId> once_id(std::string_view idempotency_key) {
  const std::string_view name = without_quotes(idempotency_key);
  if (!name.empty() && name.size() <= kMaxIdempotencyKeyBytes) return OnceId::of(name);
  return Error{Errc::bad_request, "Idempotency-Key must have 1 to 255 characters"};
}

}  // namespace dkv::http
