// Recognizes the requests of Terraform's and OpenTofu's HTTP backend. Their users choose the methods and
// addresses for locking, so a lock request can look like a write of the state.
#pragma once

#include <optional>
#include <string_view>

#include "gateway/http/kv/key_api.hpp"

namespace dkv::http {

/// Terraform sends these with every body.
bool has_terraform_headers(const Request& request);

/// "LOCK" or "UNLOCK" if Terraform means that by `request`, whichever method it has.
std::optional<std::string_view> terraform_lock_method(const Request& request);

bool saves_terraform_state(const Request& request);

/// Whether Terraform saves a state under /v1/kv in a way that only /v1/files knows. A refusal would come
/// after the resources were created.
bool is_misplaced_terraform_state(const Request& request);

/// Removes a final "/lock", ".lock", "/unlock" or ".unlock".
std::string_view without_lock_suffix(std::string_view address);

/// An empty write or a delete that fails with 412 if the file is a Terraform state. A force-unlock that has
/// neither a body nor Content-MD5 cannot be told from such a request.
class StateGuard final : public KeyRequest {
 public:
  static bool is_needed_for(const Request& request);

  explicit StateGuard(KeyRequest write) : KeyRequest(std::move(write)) {}

  rpc::Request request() const override;
  bool prepare_next_attempt(rpc::Reply& reply) override;

 private:
  bool is_allowed_ = false;
};

}  // namespace dkv::http
