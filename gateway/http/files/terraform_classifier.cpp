#include "gateway/http/files/terraform_classifier.hpp"

#include "gateway/http/files/file_api.hpp"
#include "gateway/http/files/terraform.hpp"

namespace dkv::http {

namespace {

/// The same for every path.
TerraformAction action_of_content(const Request& request) {
  const std::string_view method = request.method;
  const std::string_view body = request.body;
  if (body.empty()) {
    const bool is_forced =
        has_terraform_headers(request) || (method == "UNLOCK" && has_terraform_agent(request));
    return is_forced && method != "LOCK" && !request.is_read() ? TerraformAction::force_unlock
                                                               : TerraformAction::none;
  }
  if (!has_terraform_headers(request)) return TerraformAction::none;
  if (is_terraform_state(body)) return TerraformAction::save;
  if (!is_terraform_lock(body)) return TerraformAction::none;
  // OpenTofu's force-unlock fills in only the ID.
  if (method != "LOCK" && has_json_fields(body, {R"("Who":"")"})) return TerraformAction::force_unlock;
  return method == "UNLOCK" || method == "DELETE" ? TerraformAction::unlock : TerraformAction::lock;
}

/// Outside /v1/files, only requests that could lose a state count.
TerraformAction action_of_request(const Request& request) {
  const TerraformAction action = action_of_content(request);
  if (action == TerraformAction::none) return action;
  const auto target = parse_target(request.target);
  if (!target) return TerraformAction::none;
  if (target->path.starts_with(kFilePrefix)) return action;
  const bool counts = action == TerraformAction::save
                          ? target->path.starts_with(kKeyPrefix) &&
                                (request.method != "PUT" || target->query.starts_with("ID="))
                          : !request.body.empty();
  return counts ? action : TerraformAction::none;
}

}  // namespace

TerraformAction TerraformClassifier::classify(const Request& request) {
  const TerraformAction action = action_of_request(request);
  const Fields& fields = request.fields;
  if (stage_ == Stage::other || (fields.has_body && request.body.empty())) return action;
  const bool is_direct = !fields.is_proxied && !fields.has_forwarded_for;
  if (is_direct && action == TerraformAction::lock &&
      has_json_fields(request.body, {R"("Operation":"OperationTypeApply")"})) {
    stage_ = Stage::after_lock;
    return action;
  }
  const bool is_read = request.method == "GET" && !fields.has_body;
  if (is_read && stage_ == Stage::before_lock) return action;
  stage_ = Stage::other;
  return is_read ? TerraformAction::read_for_apply : action;
}

}  // namespace dkv::http
