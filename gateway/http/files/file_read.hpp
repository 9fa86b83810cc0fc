// GET and HEAD of /v1/files: Range, and the extension of a time to live by use.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "gateway/http/kv/key_api.hpp"

namespace dkv::http {

/// A read that finds less than half of the URL's TTL left sends a touch, and does not wait for it. The touch
/// requires the version that was read, so it never changes a newer write, and concurrent reads write once.
class FileRead final : public KeyRequest {
 public:
  /// `backend` gets the touch, and must outlive this object.
  FileRead(KeyRequest get, const Request& request, Ttl ttl_of_url, Backend& backend,
           std::chrono::milliseconds timeout);

  Answer finish(KeyApi& keys, rpc::Reply& reply) const override;

 private:
  void extend(Position version) const;
  void apply_range(Answer& answer) const;

  std::string range_;
  std::optional<std::string> if_range_;
  bool has_password_;
  Operation touch_;  // its TTL is 0 ms if this read may extend nothing
  Backend& backend_;
  std::chrono::milliseconds timeout_;
};

}  // namespace dkv::http
