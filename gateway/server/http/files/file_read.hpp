// GET and HEAD of /v1/files: Range, and the extension of a time to live by use.
#pragma once

#include <optional>
#include <string>

#include "gateway/server/http/kv/key_api.hpp"

namespace dkv::http {

/// A read that finds less than half of the URL's TTL left sends a touch, and answers with the version that
/// the touch has made, so that the download can be resumed. The touch requires the version that was read, so
/// it never changes a newer write, and concurrent reads write once.
class FileRead final : public KeyRequest {
 public:
  FileRead(KeyRequest get, const Request& request, Ttl ttl_of_url);

  void fill(rpc::Request& request) const override;
  bool prepare_next_attempt(rpc::Reply& reply) override;
  Answer finish(KeyApi& keys, rpc::Reply& reply) const override;

 private:
  void apply_range(Answer& answer) const;

  std::string range_;
  std::optional<std::string> if_range_;
  bool has_password_;
  Operation touch_;                       // its TTL is 0 ms if this read may extend nothing
  std::optional<OperationResult> found_;  // while the touch is on its way
};

}  // namespace dkv::http
