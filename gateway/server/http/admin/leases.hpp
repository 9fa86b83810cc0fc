// The routes by which an admin lists and revokes leases. Their holders' routes are in kv/key_request.hpp.
#pragma once

#include <string_view>

#include "gateway/common/admin/lease_operator.hpp"
#include "gateway/server/http/context.hpp"

namespace dkv::http {

inline constexpr std::string_view kRevokeLeasePrefix = "/v1/revoke-lease/";

Answer handle_list_leases(const Context& context, const Request& request, const Target& target);
Answer handle_show_lease(const Context& context, const Request& request, const Target& target);
Answer handle_revoke_lease(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
