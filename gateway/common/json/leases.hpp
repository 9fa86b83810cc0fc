// The JSON of listed and revoked leases.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "gateway/common/admin/lease_operator.hpp"

namespace dkv::http {

nlohmann::ordered_json lease_page_json(const LeasePage& page);
nlohmann::ordered_json revoked_lease_json(const lease_admin::Entry& lease);

}  // namespace dkv::http
