// A connection's request for a key or a batch, from its parsing to its answer. A request for a key leaves its
// KeyRequest and its Call to the next one, so a small request allocates nothing.
//
// The backend owns the call until it replies. If it never does, the exchange makes another.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>

#include "actors/runtime/call.hpp"
#include "gateway/server/coordinator/forwarding.hpp"
#include "gateway/server/http/kv/batch_request.hpp"
#include "gateway/server/http/kv/key_request.hpp"

namespace dkv::http {

class Exchange {
 public:
  /// Null unless the request has the parameter `wait`.
  Waiting* waiting() const { return batch ? batch->waiting() : key->waiting.get(); }
  /// The operation of such a request.
  Operation awaited() const { return batch ? batch->prefix_get() : key->operation(); }
  bool has_writes() const { return batch ? batch->has_writes() : kind_of(key->code).writes; }
  Forwarding::Kind kind() const {
    using Kind = Forwarding::Kind;
    if (batch) return batch->may_pause() ? Kind::batch : Kind::unrepeated;
    if (key->waiting) return key->waiting->take ? Kind::unrepeated : Kind::waiting_key;
    if (key->is_call_optional) return Kind::unrepeated;
    return key->forward ? Kind::key : Kind::key_or_redirect;
  }
  /// Requires has_reply().
  Forwarding::Next next() const { return forwarding.after(kind(), reply(), is_abandoned_); }

  /// The call for the next attempt of `key`, without id and on_reply.
  CallPtr next_call();
  /// Tells the backend whose call it is.
  void sign(Call& call);
  /// Lets the backend drop the calls so far, unless they have begun. Returns false if the request must go on.
  bool abandon();
  /// In place of its first call: forgets the request if it writes, unless it must go on. Returns whether it
  /// did.
  bool drop_write();
  /// After abandon(), it must make no further call: that could overtake a newer write of its client.
  bool is_abandoned() const { return is_abandoned_; }
  /// Takes a call back with its reply.
  void take(CallPtr call) {
    call_ = std::move(call);
    has_reply_ = true;
  }
  bool has_reply() const { return has_reply_; }
  /// Requires has_reply().
  rpc::Reply& reply() const { return call_->reply; }
  /// Requires has_reply(). Returns 0 if `room` holds enough for the answer, or could grow to that. Otherwise
  /// the request has written nothing, and must start again with so many bytes of `answers`.
  std::size_t missing_room(const Gate& answers);
  /// `key` is a get that has started again, with `room`. It must not wait for a change while it holds that,
  /// so it becomes a plain read.
  void read_with_room();
  /// Requires has_reply(). Returns true if that read has found no change after all. The request has then
  /// released its room, and must be asked again.
  bool resumes_wait() { return suspended_wait_ && resume_wait(); }
  /// Releases the room that the answer does not use yet. The answer may then overdraw the budget by as much.
  void lend_room();
  /// After the answer. Keeps about 2 KiB, and at most 1 KiB of a value.
  void clear();
  /// The same, but it leaves `key` as it is, and needs no reply.
  void clear_except_key();

  std::unique_ptr<KeyRequest> key;  // a spare one while `batch` is set, and between requests
  std::unique_ptr<BatchRequest> batch;
  /// A batch that waits for room, so that it is not parsed again. It was authorized for `caller`.
  std::unique_ptr<BatchRequest> parsed;
  Reservation room;          // that the request has waited for, or has taken for its answer
  Reservation running;       // of Shared::running
  std::uint64_t sender = 0;  // see Origin::sender
  std::uint64_t order = 0;   // shards run the calls with the same number in order; 0: none
  std::optional<std::chrono::steady_clock::time_point> repeats_until;  // of a scan that has paused
  std::shared_ptr<void> progress;                                      // stale without `repeats_until`
  /// The connection was reset, or its input has waited through a stall of the loop. A close is then not taken
  /// for a half-close: the client may have given up, and written the key again.
  bool may_be_cancelled = false;
  Forwarding forwarding;
  /// See ClusterRequest. Null until the connection has forwarded a request.
  std::shared_ptr<std::atomic<std::chrono::steady_clock::time_point>> extended_until;
  // For the slow-request log:
  std::size_t body_bytes = 0;
  Caller caller;
  std::chrono::steady_clock::time_point asked_at;  // zero: not yet

 private:
  bool outlives_client() const;
  bool resume_wait();
  std::size_t missing_value_room(const Gate& answers, const OperationResult& found);
  void clear_key();
  void clear_call();

  CallPtr call_;
  std::shared_ptr<std::atomic<bool>> abandoned_ = std::make_shared<std::atomic<bool>>(false);
  // Of a get that starts again:
  std::size_t granted_bytes_ = 0;
  std::chrono::steady_clock::time_point wait_ends_;
  std::shared_ptr<Waiting> suspended_wait_;

  bool has_reply_ = false;
  bool is_abandoned_ = false;
};

}  // namespace dkv::http
