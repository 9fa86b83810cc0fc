// A request for one key, read from either form of the API: /v1/kv/{key}, or /get, /set and /delete. A request
// to /v1/leases is one too, because a lease is stored under a key.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "gateway/server/http/kv/waiting.hpp"
#include "gateway/server/http/protocol/conditions.hpp"
#include "gateway/server/http/protocol/head.hpp"
#include "gateway/server/http/protocol/target.hpp"
#include "messages/rpc.hpp"

namespace dkv {
class SampledRequest;
}

namespace dkv::http {

inline constexpr std::string_view kKeyPrefix = "/v1/kv/";
inline constexpr std::string_view kLeasesPath = "/v1/leases";
inline constexpr std::string_view kLeaseIdPrefix = "/v1/leases/";
/// The Content-Type of a value that was stored without one.
inline constexpr std::string_view kUntypedValue = "application/octet-stream";

struct Answer;
class KeyApi;

/// What is asked of one key, and what its answer depends on. The requests of /v1/files derive from it.
struct KeyRequest {
  KeyRequest() = default;
  KeyRequest(KeyRequest&&) = default;
  KeyRequest& operator=(KeyRequest&&) = default;
  virtual ~KeyRequest() = default;

  /// What the bytes of the operation live in until the backend is done with them.
  struct Owned {
    std::string key;  // empty for a new lease in any slot
    std::string value;
    std::string content_type{};  // of the value; empty: none
  };
  explicit KeyRequest(std::shared_ptr<Owned> buffers) : owned(std::move(buffers)) {}

  std::string_view origin;  // path and query for a redirect: a view into the request
  OpCode code = OpCode::get;
  ReadMode read = ReadMode::linearizable;
  AckMode ack = AckMode::committed;
  bool is_simple = false;  // by /get, /set or /delete
  bool is_head = false;    // its answer has no body
  bool forward = false;    // to the key's owner, in place of a redirect
  bool is_tls = false;     // a redirect keeps the scheme
  bool report_created = false;
  bool has_client_left = false;   // as of the last reply: it has closed its connection, or half of it
  bool outlives_client = false;   // its calls run even if nobody awaits the answer
  bool is_call_optional = false;  // it has an answer already, so it waits only briefly for its present call
  bool has_room = false;          // for a large value; otherwise a get learns only its size
  Condition condition{};
  std::int64_t amount = 0;
  std::uint64_t lease_owner = 0;
  Bounds bounds{};
  Ttl ttl{};
  LeaseId lease{};  // in place of `ttl`
  Preconditions tags{};
  bool checks_tags = false;  // a write whose preconditions do not fit into one Condition
  OnceId once{};
  std::shared_ptr<Waiting> waiting{};  // null without `wait`
  std::shared_ptr<Session> session{};  // goes up to what the answer shows
  std::string page{};                  // the origin of a page that may read the answer
  std::shared_ptr<Owned> owned = std::make_shared<Owned>();
  std::shared_ptr<const SampledRequest> sampled{};  // only while `top` samples

  Operation operation() const;
  /// Makes a new `request` ask this of the backend.
  virtual void fill(rpc::Request& request) const;
  /// With `checks_tags`, a failed attempt reveals the record's version. If `tags` allow that version, makes
  /// fill() a write over it and returns true. Otherwise leaves the final answer in `reply`.
  virtual bool prepare_next_attempt(rpc::Reply& reply);
  /// The answer to the last reply.
  virtual Answer finish(KeyApi& keys, rpc::Reply& reply) const;

 private:
  /// Fills in a new operation, which is too large to copy.
  void describe(Operation& made) const;
};

/// Fills in a new `asked`. With `node_forwards`, /get, /set and /delete forward by default, as the others do.
/// Errors: bad_request.
Result<void> read_key_request(KeyRequest& asked, const Request& request, const Target& target,
                              bool node_forwards = false);
/// Takes the value and its content type as a PUT does. Errors: bad_request.
Result<void> read_body_as_value(KeyRequest& asked, const Request& request);

}  // namespace dkv::http
