// Requests for one key, in two halves so that no thread waits for the backend between them.
#pragma once

#include <memory>
#include <optional>

#include "gateway/server/http/context.hpp"
#include "gateway/server/http/kv/key_request.hpp"
#include "gateway/server/http/kv/shard_names.hpp"

namespace dkv::http {

/// Adds the headers of an answer whose body is this record's value.
void describe_value(const OperationResult& result, Answer& answer);

/// Thread-safe.
class KeyApi {
 public:
  KeyApi(ApiOptions options, Backend& backend) : options_(std::move(options)), shard_names_(backend) {}

  struct Begun {
    static Begun refused(Answer why);

    std::unique_ptr<KeyRequest> question{};  // send it to the backend, then call finish()
    std::unique_ptr<Answer> answer{};        // the request is invalid or forbidden
  };
  /// Sets neither field if it would have to wait for the topology and `may_wait` is false.
  /// The question reuses `spare`, which is null or cleared.
  Begun begin(const AuthorizedBackend& backend, const Request& request, const Target& target, bool may_wait,
              std::unique_ptr<KeyRequest> spare = {});
  Answer finish(const KeyRequest& asked, rpc::Reply& reply);

  /// The redirect for a write whose body the client holds back, so that the body is sent only once. Nothing
  /// unless the node's current topology gives the key to another node. May block.
  std::optional<Answer> redirect_without_body(const Request& request, const Target& target);

  ShardNames& shard_names() { return shard_names_; }

 private:
  Answer failure(const OperationResult& result, const KeyRequest& asked);
  void add_shard(Answer& answer, const KeyRequest& asked);
  Answer redirect(const Moved& moved, const KeyRequest& asked);

  const ApiOptions options_;
  ShardNames shard_names_;
};

}  // namespace dkv::http
