// Handlers of /v1/users. gateway/docs/http.md has the requests.
#pragma once

#include "gateway/server/http/context.hpp"

namespace dkv::http {

inline constexpr std::string_view kUserPrefix = "/v1/users/";

/// Lists all users, or shows the one in the path.
Answer handle_show_users(const Context& context, const Request& request, const Target& target);
Answer handle_change_user(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
