// Pages that a browser shows. Its user does not see what they ask for. So a page of another site may change
// nothing here and read no answer, unless its origin is allowed. Programs notice nothing: they send none of
// the headers by which browsers tell.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/server/http/protocol/answer.hpp"
#include "gateway/server/http/protocol/head.hpp"
#include "gateway/server/http/protocol/target.hpp"

namespace dkv::http {

inline constexpr std::string_view kCallStreamPath = "/v1/stream";

class Pages {
 public:
  /// `allowed`: origins such as "https://app.example.org", or "*" for any. `own`: the host that clients know
  /// this node by. `is_local`: see ApiOptions.
  Pages(std::vector<std::string> allowed, std::string own, bool is_local);

  /// The answer to a request that a page must not ask for; nothing where it may be done.
  std::optional<Answer> refusal(const Request& request, const Target& target) const;
  /// The origin of the page that asks, if it is allowed to see the answer; else empty.
  std::string_view reader(const Fields& fields) const;

 private:
  bool may_be_rebound(const Request& request) const;
  bool is_allowed(std::string_view origin) const;
  bool is_ours(std::string_view origin, std::string_view host) const;

  const std::vector<std::string> allowed_;
  const std::string own_;
  const bool is_local_;
};

/// Has the browser show the answer to a page of this origin; does nothing where it is empty.
void let_read(std::string_view origin, Answer& answer);

}  // namespace dkv::http
