// The parameter `wait`: how long a request waits, and for what. waits.hpp carries it out.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "actors/flow/revocable_budget.hpp"
#include "gateway/server/http/protocol/conditions.hpp"
#include "gateway/server/http/protocol/target.hpp"
#include "messages/rpc.hpp"

namespace dkv::http {

class PrefixListing;
struct Take;

struct Waiting {
  std::chrono::steady_clock::time_point until;
  Caller caller;
  std::uint64_t waited_ms = 0;   // by earlier requests of the client, which count in a put's queue
  std::optional<Tags> known{};   // a read's If-None-Match
  Position seen{};               // the version for which a primary parks a get
  bool is_slice = false;         // of a prefix: at the timeout, the client needs no answer and asks again
  std::shared_ptr<Take> take{};  // it waits for a job

  // The event loop's own.
  RevocableBudget::ClaimPtr slot{};          // see WaitSlots
  bool is_asking = false;                    // a reply is owed; for a prefix, only after the timeout
  std::optional<Error> ended{};              // why it must end before its time
  std::shared_ptr<PrefixListing> listing{};  // of a prefix that has changed
  std::optional<std::chrono::steady_clock::time_point>
      refused_since{};  // the backend has had no memory for it

  /// Whether a read that finds this version, or ETag, goes on waiting. Zero: missing, or empty.
  bool is_unchanged(Position present) const;
  /// For the time that is left.
  std::shared_ptr<const rpc::Wait> for_primary() const;
};

/// Null without the parameter. Errors: bad_request.
Result<std::shared_ptr<Waiting>> read_waiting(const Parameters& parameters, const Request& request);

/// Whether it is GET or HEAD /v1/kv with the parameter. Other scans need a thread.
bool is_prefix_wait(const Request& request, const Target& target);

/// An idempotency key for a waiting put that has none (K2). Any thread.
OnceId new_once_id();

}  // namespace dkv::http
