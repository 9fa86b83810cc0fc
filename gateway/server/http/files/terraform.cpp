#include "gateway/server/http/files/terraform.hpp"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

namespace dkv::http {

namespace {

/// The fields that identify a lock or a state, also an encrypted one, come first.
constexpr std::size_t kTerraformHeadBytes = 1024;

}  // namespace

bool has_json_fields(std::string_view json, std::initializer_list<std::string_view> fields) {
  const std::string_view head = json.substr(0, kTerraformHeadBytes);
  return head.starts_with('{') && std::ranges::all_of(fields, [&](std::string_view field) {
           return head.find(field) != std::string_view::npos;
         });
}

bool is_terraform_state(std::string_view value) {
  return has_json_fields(value, {R"("serial":)", R"("lineage":)"});
}

bool has_terraform_agent(const Request& request) {
  const std::string_view agent = request.fields.user_agent.value_or("");
  return agent.starts_with("Go-http-client/") || agent.starts_with("OpenTofu/") ||
         agent.starts_with("Terraform/");
}

bool has_terraform_headers(const Request& request) {
  const Fields& fields = request.fields;
  return fields.content_md5.ends_with("==") && request.content_type == "application/json" &&
         !fields.if_match && !fields.if_none_match && !fields.idempotency_key;
}

bool is_terraform_lock(std::string_view body) {
  constexpr std::array<std::string_view, 7> kFields = {"ID",      "Operation", "Info", "Who",
                                                       "Version", "Created",   "Path"};
  if (!body.starts_with(R"({"ID":")") || body.size() > kMaxLockInfoBytes ||
      check_json(body, kLockInfoLimits) != JsonVerdict::valid)
    return false;
  const auto json = nlohmann::json::parse(body, nullptr, false);
  return json.size() == kFields.size() && std::ranges::all_of(kFields, [&](std::string_view field) {
           return json.contains(std::string(field));
         });
}

TerraformAction action_of_lock(const Request& request) {
  const std::string_view method = request.method;
  // OpenTofu's force-unlock fills in only the ID.
  if (method != "LOCK" && has_json_fields(request.body, {R"("Who":"")"}))
    return TerraformAction::force_unlock;
  return method == "UNLOCK" || method == "DELETE" ? TerraformAction::unlock : TerraformAction::lock;
}

bool is_posted_by_a_run(const Request& request) {
  return request.method == "POST" && request.fields.accept_encoding == "gzip" &&
         !has_json_fields(request.body, {R"("Operation":"")"});
}

std::string_view without_lock_suffix(std::string_view address) {
  for (const std::string_view suffix : {"/lock", ".lock", "/unlock", ".unlock"}) {
    if (address.size() > suffix.size() && address.ends_with(suffix))
      return address.substr(0, address.size() - suffix.size());
  }
  return address;
}

bool StateGuard::is_needed_for(const Request& request) {
  const Fields& fields = request.fields;
  return request.body.empty() && has_terraform_agent(request) && !fields.if_match && !fields.if_none_match &&
         !fields.idempotency_key;
}

void StateGuard::fill(rpc::Request& request) const {
  KeyRequest::fill(request);
  if (!is_allowed_) request.operations.front() = {OpCode::get, owned->key, {}};
}

bool StateGuard::prepare_next_attempt(rpc::Reply& reply) {
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (is_allowed_ || results == nullptr || results->empty()) return false;
  OperationResult& file = results->front();
  if (file.code == Errc::ok && is_terraform_state(file.value)) {
    file = OperationResult::failed(Errc::condition_failed,
                                   "this request would erase a Terraform state. " + std::string(advice_));
  }
  is_allowed_ = file.code == Errc::ok || file.code == Errc::not_found;
  return is_allowed_;
}

}  // namespace dkv::http
