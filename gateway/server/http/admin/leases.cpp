#include "gateway/server/http/admin/leases.hpp"

#include <nlohmann/json.hpp>

#include "gateway/common/json/leases.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/text/lease_text.hpp"

namespace dkv::http {

namespace {

Result<LeaseListing> read_lease_listing(const Target& target) {
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"limit", "cursor"}); !added) return added.error();
  LeaseListing listing;
  const auto limit = read_whole_number(parameters, "limit", lease_admin::kMaxLeases, listing.limit);
  if (!limit) return limit.error();
  listing.limit = *limit;
  if (const std::string* cursor = parameters.find("cursor")) {
    const auto after = parse_lease(*cursor);
    if (!after) return Error{Errc::bad_request, "the cursor is malformed; pass it on as it was returned"};
    listing.after = *after;
  }
  return listing;
}

Result<LeaseId> lease_in_path(const Context& context) {
  return context.name ? read_lease_id(*context.name) : context.name.error();
}

Answer answer_with_leases(const Context& context, const Request& request, const LeaseListing& listing) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  const auto page = context.backend.list_leases(listing);
  return page ? json_answer(lease_page_json(*page).dump() + '\n') : answer_to(page.error());
}

}  // namespace

Answer handle_list_leases(const Context& context, const Request& request, const Target& target) {
  const auto listing = read_lease_listing(target);
  return listing ? answer_with_leases(context, request, *listing) : answer_to(listing.error());
}

Answer handle_show_lease(const Context& context, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  const auto lease = lease_in_path(context);
  return lease ? answer_with_leases(context, request, {.only = *lease}) : answer_to(lease.error());
}

Answer handle_revoke_lease(const Context& context, const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"now"}); !added) return answer_to(added.error());
  const std::string* now = parameters.find("now");
  if (now != nullptr && *now != "true" && *now != "false")
    return answer_to(Error{Errc::bad_request, "the parameter 'now' must be true or false"});
  const auto lease = lease_in_path(context);
  if (!lease) return answer_to(lease.error());
  const auto revoked = context.backend.revoke_lease(*lease, now != nullptr && *now == "true");
  if (!revoked) return answer_to(revoked.error());
  if (revoked->left_ms == 0)
    return answer_to(Error{Errc::lease_ended, "lease " + to_string(*lease) + " has ended"});
  return json_answer(revoked_lease_json(*revoked).dump() + '\n');
}

}  // namespace dkv::http
