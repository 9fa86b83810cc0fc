// The HTTP API: what each request means, and how the backend's answers read over HTTP. Knows nothing of
// sockets. README.md in this folder is the contract: endpoints, headers, status codes.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gateway/http/server/answer.hpp"
#include "gateway/coordinator/backend.hpp"
#include "gateway/http/server/byte_budget.hpp"
#include "gateway/http/kv/key_request.hpp"
#include "gateway/http/server/pages.hpp"
#include "gateway/http/kv/shard_names.hpp"
#include "gateway/http/server/target.hpp"

namespace dkv::http {

class Api {
 public:
  struct Options {
    std::string node_name;
    std::size_t max_value_bytes = 0;
    std::chrono::milliseconds call_timeout{};
    std::size_t max_batch_answer_bytes = 0;  // that a batch has to find room for
    bool forwards = false;                   // as if each request said forward=true
    std::vector<std::string> allowed_origins{};
    std::string own_host{};  // see pages.hpp
    /// See HttpServerOptions.
    std::function<bool(const std::string&)> is_foreign{};
  };

  /// `answers`: for large ones, until they are sent.
  Api(Options options, Backend& backend, ByteBudget& answers)
      : options_(std::move(options)),
        pages_(options_.allowed_origins, options_.own_host),
        backend_(backend),
        answers_(answers),
        shard_names_(backend) {}

  /// What there is; one that ends with a slash takes whatever follows it.
  static std::vector<std::string_view> paths();

  // All from any thread, many at once.

  /// Of a request for one key: what the backend is to be asked, or the answer where there is nothing to ask.
  struct Begun {
    std::unique_ptr<KeyRequest> question{};
    std::optional<Answer> answer{};
  };
  /// Neither: it is for answer(), or has to wait for a shard's name, and may not.
  Begun begin(const Request& request, bool may_wait);
  /// Whether the reply says that another node has the key, and the request is to be passed on to that one.
  static bool is_to_be_passed_on(const KeyRequest& asked, const rpc::Reply& reply);
  /// What became of it, by the backend's reply.
  Answer finish(const KeyRequest& asked, rpc::Reply reply);
  /// Of any other request. Waits for the backend's answer.
  Answer answer(const Request& request);
  /// For the names of shards in answers: what to ask now and then, and its reply.
  ShardNames& shard_names() { return shard_names_; }
  /// The redirect for a write whose body the client holds back, if the node's topology gives the key to
  /// another node: then the body need not come here first. Nothing when in doubt: the backend decides, once
  /// the body has come. A node never redirects so what its own topology gives to itself, so this cannot
  /// loop where the backend's own answers do not.
  std::optional<Answer> redirect_without_body(const Request& request);

 private:
  using Handler = Answer (Api::*)(const Request&, const Target&);
  struct Route;
  static const std::vector<Route>& routes();
  Begun read(const Request& request, bool may_wait);
  Answer answer_of(const Request& request);
  Answer outcome(const KeyRequest& asked, rpc::Reply reply);

  Answer scan(const Request& request, const Target& target);
  Answer remove_all(const Request& request, const Target& target);
  Answer batch(const Request& request, const Target& target);
  Answer watch(const Request& request, const Target& target);
  Answer index(const Request& request, const Target& target);
  Answer openapi(const Request& request, const Target& target);
  Answer health(const Request& request, const Target& target);
  Answer metrics(const Request& request, const Target& target);
  Answer readiness(const Request& request, const Target& target);
  Answer status(const Request& request, const Target& target);
  Answer topology(const Request& request, const Target& target);
  Answer layout(const Request& request, const Target& target);

  OperationResult result_of(const KeyRequest& request, rpc::Reply reply);
  Answer done(OperationResult result, const KeyRequest& request);
  Answer found(OperationResult result, const KeyRequest& request);
  Answer failure(const OperationResult& result, const KeyRequest& request);
  Answer with_shard(Answer answer, const KeyRequest& request);
  Answer redirect(const Moved& moved, const KeyRequest& request);
  std::optional<ByteBudget::Share> room_for(const rpc::Request& batch);
  rpc::Reply ask(rpc::Type type);

  const Options options_;
  const Pages pages_;
  Backend& backend_;
  ByteBudget& answers_;
  ShardNames shard_names_;
};

}  // namespace dkv::http
