#include "gateway/client/requests/batch.hpp"

#include <algorithm>
#include <utility>

#include "messages/limits.hpp"
#include "messages/order_guard.hpp"

namespace dkv::client {

Share Batch::share_of(std::span<const std::uint32_t> places) {
  const auto first = static_cast<std::uint32_t>(order.size());
  order.insert(order.end(), places.begin(), places.end());
  return {ticket, first, static_cast<std::uint32_t>(places.size()), {}};
}

bool Batch::writes_as_one() const {
  return atomic && std::any_of(operations.begin(), operations.end(), writes);
}

std::optional<OperationResult> Batch::refusal_by_guard(std::uint32_t place) const {
  if (place >= guard_of.size() || !guard_of[place]) return std::nullopt;
  const std::uint32_t guard = first_guard() + *guard_of[place];
  return finished[guard] ? OrderGuard::refusal(results[guard]) : std::nullopt;
}

void Batch::mark_unanswered(std::uint32_t place) {
  if (!once || unanswered[place] || !writes(operations[place])) return;
  unanswered[place] = true;
  if (atomic) unanswered.assign(unanswered.size(), true);
}

void Batch::finish(std::uint32_t place, OperationResult&& result) {
  if (finished[place]) return;
  finished[place] = true;
  if (!result.value.empty() && !writes(operations[place])) {
    // Exchanged, because a string that is assigned an empty one keeps its memory.
    if (result.value.size() > value_room) {
      std::exchange(result, too_large_for_one_reply());
      value_room = 0;  // no other round brings more
    }
    if (reserve_value && !result.value.empty() && !reserve_value(ticket, result.value.size()))
      std::exchange(result,
                    OperationResult::failed(Errc::overloaded, "no memory for the value; retry later"));
    value_room -= result.value.size();
  }
  OperationResult& kept = results[place];
  if (result.code == Errc::ok && kept.code == Errc::ok && !result.content_type && !result.lease_id) {
    // Most results, whose other fields are empty and stay so.
    kept.created = result.created;
    kept.omitted_bytes = result.omitted_bytes;
    kept.version = result.version;
    kept.ttl_ms = result.ttl_ms;
    if (!result.value.empty()) kept.value = std::move(result.value);
  } else {
    kept = std::move(result);
  }
  --unfinished;
}

void Batch::finish_unknown(std::uint32_t place, Errc cause, const std::string& why) {
  const char* advice =
      has_callers_key ? "retry with the same idempotency key" : "read the key before retrying";
  const bool has_node_said_so = cause == Errc::unknown_outcome;
  const char* doubt = has_node_said_so ? "" : ": the write may have been applied, or may still be";
  finish(place, OperationResult::failed(Errc::unknown_outcome, why + doubt + "; " + advice));
}

std::size_t Batch::bytes_of(const Share& share) const {
  std::size_t bytes = 0;
  for (const std::uint32_t place : places_of(share))
    bytes += payload_bytes(operations[place]) + kOperationOverhead;
  return bytes;
}

void Batch::finish_unanswered(const Share& share, const Error& why, bool unsent) {
  // A caller who hears that one part was not executed may repeat the whole batch.
  const bool as_one = writes_as_one();
  for (const std::uint32_t place : places_of(share)) {
    const bool was_sent = !unsent || (once && unanswered[place]);
    if (was_sent && (as_one || writes(operations[place]))) {
      finish_unknown(place, why.code, why.message);
    } else {
      finish(place, OperationResult::failed(why.code, why.message));
    }
  }
}

void Batch::finish_expired(const Error& never_sent) {
  // Backwards, so that a guard's problem becomes that of its writes.
  for (auto place = static_cast<std::uint32_t>(results.size()); place-- > 0;) {
    if (auto refusal = refusal_by_guard(place)) finish(place, std::move(*refusal));
    if (finished[place]) continue;
    OperationResult& last = results[place];
    const bool keeps_code = last.code == Errc::overloaded || last.code == Errc::unauthenticated;
    Error why{keeps_code ? last.code : Errc::unavailable, std::move(last.message)};
    if (last.code == Errc::moved)
      why.message = "too many redirects for the key, the last to node " + last.moved->node_name;
    if (last.code == Errc::ok) why = never_sent;
    if (once && unanswered[place]) {
      finish_unknown(place, last.code, why.message);
    } else {
      finish(place, OperationResult::failed(why.code, std::move(why.message)));
    }
  }
}

}  // namespace dkv::client
