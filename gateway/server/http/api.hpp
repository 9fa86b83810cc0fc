// The HTTP API without sockets. Every request passes the access checks here before its handler runs.
#pragma once

#include "gateway/server/http/access/authenticator.hpp"
#include "gateway/server/http/context.hpp"
#include "gateway/server/http/kv/batch_request.hpp"
#include "gateway/server/http/kv/key_api.hpp"
#include "gateway/server/http/protocol/pages.hpp"
#include "gateway/server/http/queues/job_moves.hpp"
#include "gateway/server/http/queues/queue_metrics.hpp"
#include "gateway/server/http/routes.hpp"

namespace dkv::http {

/// Thread-safe.
class Api {
 public:
  /// `backend` and `answers` must outlive it.
  Api(ApiOptions options, Backend& backend, Gate& answers)
      : options_(std::move(options)),
        backend_(backend),
        sampler_(backend.sampler()),
        answers_(answers),
        pages_(options_.allowed_origins, options_.own_host, options_.is_local),
        keys_(options_, backend) {}

  /// Sets the request's caller and checks its route's rule, or returns the refusal. With `awaits_body`, also
  /// checks a key that the head names. A secure node must call it before any other function.
  std::optional<Answer> admit(Request& request, Login& login, bool awaits_body) const;

  /// The two halves of a request for one key. See KeyApi.
  KeyApi::Begun begin(const Request& request, const Target& target, bool may_wait,
                      std::unique_ptr<KeyRequest> spare = {});
  Answer finish(const KeyRequest& asked, rpc::Reply& reply);

  /// The first half of a request for one job. finish() is its second.
  KeyApi::Begun begin_job(const Request& request, const Target& target);

  /// The first half of a batch, or its refusal.
  std::variant<std::unique_ptr<BatchRequest>, Answer> begin_batch(const Request& request,
                                                                  const Target& target);

  /// Runs the route's handler, which may block. Without a route, answers OPTIONS or gives 400, 404 or 405.
  Answer answer(const Route* route, const Request& request) const;

  KeyApi& keys() { return keys_; }
  ShardNames& shard_names() { return keys_.shard_names(); }
  JobMoves& job_moves() { return job_moves_; }

 private:
  Result<void> check_caller(Request& request, Login& login, bool awaits_body) const;
  std::optional<Answer> refusal_for(const Request& request, const Target& target) const;
  Answer dispatch(const Route* route, const Request& request) const;
  bool is_sampling() const;
  void annotate(const Request& request, KeyApi::Begun& begun) const;
  AuthorizedBackend backend_for(const Request& request) const;
  void add_cors_headers(const Request& request, Answer& answer) const;

  const ApiOptions options_;
  Backend& backend_;
  TrafficSampler* const sampler_;
  Gate& answers_;
  const Pages pages_;
  KeyApi keys_;
  mutable QueueMetricsCache queue_metrics_;
  mutable JobMoves job_moves_{backend_};
};

}  // namespace dkv::http
