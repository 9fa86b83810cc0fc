// What header fields ask for beside the target: conditions (RFC 9110, 13), a session, and the name of a write
// that is to be done once (as in draft-ietf-httpapi-idempotency-key-header).
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gateway/server/http/protocol/head.hpp"
#include "gateway/text/operation_text.hpp"
#include "messages/once.hpp"
#include "messages/operation.hpp"
#include "messages/session.hpp"

namespace dkv::http {

/// A version as an ETag: "epoch-seq", quotes included.
class EtagText {
 public:
  explicit EtagText(const Position& version);
  std::string_view view() const { return {text_.data(), size_}; }

 private:
  std::array<char, 43> text_;
  std::size_t size_;
};
inline std::string etag(const Position& version) { return std::string(EtagText(version).view()); }

/// A condition that a primary can check by itself. Errors: those of parse_condition().
inline Result<Condition> write_condition(const Fields& fields) {
  if (!fields.if_match && !fields.if_none_match) return Condition{};
  return parse_condition(fields.if_match, fields.if_none_match);
}

/// The versions that a field names, or * for any. What is a tag but no version of ours is never there.
struct Tags {
  bool any = false;
  std::vector<Position> versions{};
  bool has(Position present) const;
};

/// If-Match and If-None-Match in their general form.
struct Preconditions {
  std::optional<Tags> wanted{};  // If-Match: a 412 for any other. Weak tags never match (RFC 9110, 13.1.1)
  Tags known{};                  // If-None-Match: a 304 or 412 for these. Weak tags match too (13.1.2)

  /// The condition under which a write may proceed, given that the key was seen at version `present` (zero:
  /// missing). Nothing if the preconditions fail.
  std::optional<Condition> for_write(Position present) const;
};
/// Errors: bad_request for what is no list of tags.
Result<Preconditions> read_condition(const Fields& fields);

/// Refuses a write with a condition that its route cannot evaluate. `has_etag`: its target is one record.
/// Errors: bad_request.
Result<void> expect_known_conditions(const Fields& fields, bool has_etag);

/// By X-Session: nothing where the request is of none; empty where one begins. Errors: bad_request.
Result<std::shared_ptr<Session>> session_of(const Fields& fields);

/// The other way round.
std::string session_text(const Session& session);

/// The header's text without quotes. Empty if there is none.
std::string_view idempotency_key_of(const Fields& fields);

/// By Idempotency-Key; nothing where the write has no name. Errors: bad_request.
Result<OnceId> once_id(const Fields& fields);
/// The same for that header's value.
Result<OnceId> once_id(std::string_view idempotency_key);

}  // namespace dkv::http
