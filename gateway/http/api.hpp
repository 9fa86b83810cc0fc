// The HTTP API without sockets. Every request passes the access check here before its handler runs.
#pragma once

#include "gateway/http/context.hpp"
#include "gateway/http/kv/key_api.hpp"
#include "gateway/http/routes.hpp"
#include "gateway/http/server/pages.hpp"

namespace dkv::http {

/// Thread-safe.
class Api {
 public:
  /// `backend` and `answers` must outlive it.
  Api(ApiOptions options, Backend& backend, ByteBudget& answers)
      : context_{std::move(options), backend, answers},
        pages_(context_.options.allowed_origins, context_.options.own_host),
        keys_(context_.options, backend) {}

  /// The two halves of a request for one key. See KeyApi.
  KeyApi::Begun begin(const Request& request, const Target& target, bool may_wait);
  Answer finish(const KeyRequest& asked, rpc::Reply reply);

  /// Runs the route's handler, which may block. Without a route, answers OPTIONS or gives 400, 404 or 405.
  Answer answer(const Route* route, const Request& request) const;

  KeyApi& keys() { return keys_; }
  ShardNames& shard_names() { return keys_.shard_names(); }

 private:
  Answer dispatch(const Route* route, const Request& request) const;

  const Context context_;
  const Pages pages_;
  KeyApi keys_;
};

}  // namespace dkv::http
