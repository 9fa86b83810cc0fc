// POST /v1/batch in two halves, so that no thread waits for the cluster between them. GET /v1/kv with `wait`
// is a batch too: the atomic get of a prefix, which PrefixWaits executes.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <variant>

#include "actors/flow/price.hpp"
#include "gateway/server/http/context.hpp"
#include "gateway/server/http/kv/waiting.hpp"

namespace dkv {
class SampledRequest;
}

namespace dkv::http {

class BatchJobs;

/// A batch reserves memory for its answer. One that writes does so before it starts, because a write cannot
/// be refused afterwards. One that only reads does so as its values arrive, and starts again if there is
/// none.
class BatchRequest {
 public:
  /// Parses and authorizes, or returns the refusal.
  static std::variant<std::unique_ptr<BatchRequest>, Answer> read(const Context& context,
                                                                  const Request& request,
                                                                  const Target& target,
                                                                  std::string_view page_origin);
  /// Copies a stream's call, which has been authorized. It reserves nothing, so it may read only kSmallBytes.
  /// It needs no start(), and its reply no finish(). `fixed_order`: see CallOptions.
  static std::unique_ptr<BatchRequest> of_stream(const rpc::Request& request, bool fixed_order);
  /// Whether it has ended early, because it could not reserve memory for its values.
  bool lacks_room() const { return room_->is_refused; }

  /// What it must reserve for its answer before it starts.
  std::size_t answer_bytes() const { return answer_bytes_; }
  /// Takes that reservation, or the one that the request has waited for. It may be empty.
  void start(Reservation& room, SenderId sender);
  /// See Exchange::lend_room().
  void lend_room();
  /// About the memory that its shards need while it runs. 0 unless it is atomic and may span shards.
  std::size_t transaction_bytes() const;
  /// Whether it may stay in memory after a refusal. Otherwise it waits for room, and is parsed again.
  bool may_pause() const { return !waiting_ && (room_->granted_bytes != 0 || is_small()); }
  /// Whether it may stay in memory without a share of a budget.
  bool is_small() const { return memory_bytes() <= kUncountedBytes; }
  /// See Exchange::missing_room().
  std::size_t missing_room(const rpc::Reply& reply, Reservation& room);
  const std::vector<Operation>& operations() const { return request_.operations; }
  bool has_writes() const { return has_writes_; }

  /// Null unless it waits for a prefix.
  Waiting* waiting() const { return waiting_.get(); }
  const Operation& prefix_get() const { return request_.operations.front(); }
  bool is_head() const { return is_head_; }
  /// finish() will count it for `top`.
  void sample(std::shared_ptr<const SampledRequest> sampled) { sampled_ = std::move(sampled); }

  /// What the backend executes, without id and deadline. Requires start().
  ClusterRequest cluster_request() const;
  /// Takes the reply to that. Returns true if it has only stored the names of jobs, and the batch itself is
  /// next.
  bool prepare_next_attempt(rpc::Reply& reply) { return naming_ && take_names(reply); }
  /// Whether finish() would take too long for the event loop.
  bool is_slow_to_finish(const rpc::Reply& reply) const;
  Answer finish(rpc::Reply reply);

 private:
  /// Shared with the backend's thread, which uses it until it replies.
  struct Room {
    /// Makes `share` cover `bytes`. What was granted at the start is never refused.
    bool cover(std::size_t bytes);

    const Gate* gate = nullptr;  // null: it can cover nothing
    SenderId sender = 0;
    std::size_t granted_bytes = 0;
    std::mutex mutex;  // guards share
    Reservation share;
    std::atomic<std::size_t> value_bytes = 0;  // only the backend writes it
    std::atomic<bool> is_refused = false;
  };

  Result<void> take_batch(const Request& request, const Target& target);
  Result<void> take_prefix_wait(const Request& request, const Target& target);
  bool take_names(rpc::Reply& reply);
  /// About what the parsed operations take. The body has its own reservation.
  std::size_t memory_bytes() const { return price_of(request_.operations.size(), 0).running; }
  Answer refusal_for(const Error& error, const AuthorizedBackend& backend) const;
  Answer answer_for(rpc::Reply reply);
  Answer listing_for(const OperationResult& result) const;

  rpc::Request request_;
  std::shared_ptr<BatchJobs> jobs_;       // null unless it adds or finishes jobs
  std::unique_ptr<rpc::Request> naming_;  // see BatchJobs::naming_request(), until it has run
  bool fixed_order_ = true;               // see CallOptions
  bool has_writes_ = false;
  std::shared_ptr<Waiting> waiting_;
  bool keys_only_ = false;
  bool is_head_ = false;
  std::shared_ptr<Session> session_;
  std::shared_ptr<const SampledRequest> sampled_;
  std::string page_origin_;       // of a page that may read the answer
  std::size_t answer_bytes_ = 0;  // to reserve before it starts
  std::shared_ptr<Room> room_ = std::make_shared<Room>();
};

}  // namespace dkv::http
