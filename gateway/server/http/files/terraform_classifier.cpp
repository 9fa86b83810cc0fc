#include "gateway/server/http/files/terraform_classifier.hpp"

#include "gateway/server/http/files/file_api.hpp"
#include "gateway/server/http/files/terraform.hpp"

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
  return is_terraform_lock(body) ? action_of_lock(request) : TerraformAction::none;
}

/// Whether a request of another agent is more than a plain upload or delete.
bool has_further_evidence(const Request& request, const Target& target, TerraformAction action) {
  const std::string_view method = request.method;
  if (method != "PUT" && method != "POST" && method != "DELETE") return true;
  if (action == TerraformAction::save)
    return target.query.starts_with("ID=") || target.query.find("&ID=") != std::string_view::npos;
  if (request.body.empty()) return false;
  return method == "DELETE" || (target.path.starts_with(kFilePrefix) && target.path.ends_with("/lock"));
}

/// Outside /v1/files, only requests that could lose a state count.
TerraformAction action_of_request(const Request& request) {
  const TerraformAction action = action_of_content(request);
  if (action == TerraformAction::none) return action;
  const auto target = parse_target(request.target);
  if (!target) return TerraformAction::none;
  const bool is_file = target->path.starts_with(kFilePrefix);
  if (!has_terraform_agent(request) && !has_further_evidence(request, *target, action)) {
    const bool is_upload = is_file || (request.method == "PUT" && target->path.starts_with(kKeyPrefix));
    const bool may_lock = is_upload && action != TerraformAction::save && !request.body.empty();
    return may_lock ? TerraformAction::lock_or_upload : TerraformAction::none;
  }
  if (is_file) return action;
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
