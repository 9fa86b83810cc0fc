// The marks of Terraform's and OpenTofu's requests and states, and the guard that keeps a state from being
// erased.
#pragma once

#include <initializer_list>
#include <string_view>

#include "gateway/server/http/kv/json_check.hpp"
#include "gateway/server/http/kv/key_api.hpp"

namespace dkv::http {

/// The event loop parses a lock's JSON. Terraform's has seven fields and about 200 bytes.
inline constexpr std::size_t kMaxLockInfoBytes = std::size_t{8} << 10;
inline constexpr JsonLimits kLockInfoLimits{.depth = 8, .elements = 256};

/// What Terraform sends with every body: application/json, Content-MD5 in base64, and no condition.
bool has_terraform_headers(const Request& request);

/// Also true for other Go programs. False if OpenTofu's `headers` or a proxy have changed it.
bool has_terraform_agent(const Request& request);

/// Whether the start of a JSON object contains all these texts. It parses nothing.
bool has_json_fields(std::string_view json, std::initializer_list<std::string_view> fields);

bool is_terraform_state(std::string_view value);

/// Whether it is a JSON object with exactly the fields of Terraform's lock description.
bool is_terraform_lock(std::string_view body);

/// What Terraform means by a request whose body is a lock description.
TerraformAction action_of_lock(const Request& request);

/// Whether a lock description is that of a run, and is posted by Go's HTTP library. Nothing else tells the
/// first lock of a new state from an upload.
bool is_posted_by_a_run(const Request& request);

/// Removes a final "/lock", ".lock", "/unlock" or ".unlock".
std::string_view without_lock_suffix(std::string_view address);

/// A write or a delete that fails with 412 if the file is a Terraform state. A force-unlock that has
/// neither a body nor Content-MD5 cannot be told from an empty write or a delete.
class StateGuard final : public KeyRequest {
 public:
  static bool is_needed_for(const Request& request);

  /// `advice` ends the refusal, and must outlive the guard.
  explicit StateGuard(KeyRequest write, std::string_view advice = kUnlockAdvice)
      : KeyRequest(std::move(write)), advice_(advice) {}

  void fill(rpc::Request& request) const override;
  bool prepare_next_attempt(rpc::Reply& reply) override;

 private:
  static constexpr std::string_view kUnlockAdvice =
      "To unlock the state, use the method UNLOCK. To delete it, use /v1/kv";

  std::string_view advice_;
  bool is_allowed_ = false;
};

}  // namespace dkv::http
