// One call of a stream, from its checks to its reply. It fills an Exchange as an HTTP request does: a lone
// operation becomes a request for a key, and anything else a batch. It is reused with its buffers.
#pragma once

#include <cstdint>
#include <memory>

#include "gateway/server/http/server/connection_table.hpp"
#include "messages/content_type.hpp"
#include "messages/stream.hpp"

namespace dkv::http {

class CallStream;
struct Lane;

class StreamCall {
 public:
  /// Checks and authorizes a call, and copies it. It changes `given`.
  /// Errors: bad_request; those of AuthorizedBackend.
  Result<void> prepare(stream::Call& given, const AuthorizedBackend& backend);
  /// The reply to a batch that prepare() has refused as forbidden. It shows which operation is the reason.
  rpc::Reply refusal_of(const rpc::Request& batch, const AuthorizedBackend& backend) const;
  /// For `top`. Requires the operations that prepare() has left in its argument.
  void sample(std::shared_ptr<const SampledRequest> sampled) { sampled_ = std::move(sampled); }
  /// Turns the exchange's reply into the client's. Requires Exchange::has_reply().
  rpc::Reply& make_reply();
  /// After its reply.
  void clear();

  std::uint64_t id() const { return id_; }

  Exchange exchange;
  // Of CallStream:
  CallStream* owner = nullptr;
  std::size_t index = 0;         // among its open calls
  Clock::time_point deadline{};  // the client's; max() once it has been abandoned
  // Of Lanes:
  Lane* lane = nullptr;
  std::size_t price = 0;
  std::size_t waiting_price = 0;
  Clock::time_point queued_at{};
  Held* held = nullptr;  // null until it runs

 private:
  bool has_too_large_values(const std::vector<OperationResult>& results) const;

  std::uint64_t id_ = 0;
  TypedPlaces typed_;
  std::shared_ptr<const SampledRequest> sampled_;
};

}  // namespace dkv::http
