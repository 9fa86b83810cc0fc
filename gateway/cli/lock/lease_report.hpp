// Prints leases for people, on stdout.
#pragma once

#include <vector>

#include "gateway/common/admin/lease_operator.hpp"

namespace dkv::cli {

void print_lease_table(const std::vector<ListedLease>& leases);
/// Its row, and then one key per line.
void print_lease(const ListedLease& lease);
void print_revoked_lease(const lease_admin::Entry& lease);

}  // namespace dkv::cli
