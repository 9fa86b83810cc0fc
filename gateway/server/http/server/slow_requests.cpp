#include "gateway/server/http/server/slow_requests.hpp"

#include <algorithm>

#include "actors/runtime/zmq/shared.hpp"
#include "gateway/server/http/server/exchange.hpp"

namespace dkv::http {

void note_if_slow(SlowLog& log, const Exchange& exchange, const std::string& client) {
  const rpc::Reply& reply = exchange.reply();
  const std::size_t reply_bytes = value_bytes_of(reply);
  const bool is_forwarded = exchange.forwarding.is_at_cluster();  // a client's reply has no trace
  const bool is_untraced = is_forwarded || std::holds_alternative<Error>(reply.body);
  if (!reply.trace && !is_untraced && !log.is_large(std::max(exchange.body_bytes, reply_bytes))) return;
  RequestTrace trace = reply.trace ? *reply.trace : RequestTrace{};
  if (!reply.trace && exchange.waiting() == nullptr &&
      exchange.asked_at != std::chrono::steady_clock::time_point{}) {
    const Duration took = std::chrono::steady_clock::now() - exchange.asked_at;
    const bool has_timed_out = is_untraced && log.is_slow(took);  // a reply of the router has a trace by then
    trace[is_forwarded ? Stage::forwarded : has_timed_out ? Stage::timeout : Stage::queue] = took;
  }
  if (!log.is_slow(trace.total()) && !log.is_large(std::max(exchange.body_bytes, reply_bytes))) return;
  log.add(trace, exchange.body_bytes, reply_bytes, runtime::boot_now(), [&](SlowRequest& request) {
    request.api = "http";
    request.outcome = outcome_of(reply);
    request.client = client;
    if (exchange.caller) request.user = exchange.caller->name;
    if (const auto& batch = exchange.batch) {
      request.operation = "batch";
      request.operations = batch->operations().size();
      if (request.operations != 0) request.key = batch->operations().front().key;
    } else {
      request.operation = label_of(asked_by(exchange.key->code));
      request.operations = 1;
      request.key = exchange.key->owned->key;
    }
    return ShardId{};
  });
}

void note_too_large(SlowLog& log, std::size_t body_bytes, const std::string& client) {
  log.add({}, body_bytes, 0, runtime::boot_now(), [&](SlowRequest& request) {
    request.api = "http";
    request.operation = "request";
    request.outcome = name_of(Errc::too_large);
    request.client = client;
    return ShardId{};
  });
}

}  // namespace dkv::http
