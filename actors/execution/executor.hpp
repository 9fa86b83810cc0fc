// Executes a primary's requests at once and in arrival order, on the newest state. A request becomes write
// batches, which go to the Journal, and a Response, which says what must be committed before it is sent.
// The executor never waits and never sends a reply.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "actors/execution/journal.hpp"
#include "actors/execution/primary_state.hpp"
#include "actors/execution/working_set.hpp"
#include "actors/safety_rule.hpp"
#include "messages/once.hpp"
#include "messages/rpc.hpp"

namespace dkv {

struct ExecutorOptions {
  std::size_t max_value_bytes = 0;
  Duration keep_outcomes{};      // how long retries of an idempotent write are recognized
  SafetyRule scans_wait{};       // R1
  SafetyRule outcomes_of_all{};  // R19
  SafetyRule stored_outcomes{};  // R19
};

/// A reply, and the conditions for sending it.
struct Response {
  rpc::Reply reply;
  Seq depends_on{};                  // send it once this event is committed,
  AckMode ack = AckMode::committed;  // or, if this is `local`, on the primary's disk
  bool has_writes = false;           // if it can never be sent, the outcome is unknown
  std::size_t bytes = 0;             // approximate size in memory
  TimePoint not_before{};            // set if it appended events; slows writers during a checkpoint
};

class Executor {
 public:
  Executor(PrimaryState& state, Journal& journal, const ExecutorOptions& options)
      : state_(state), journal_(journal), options_(options), records_(state, journal) {}

  /// The reply to an atomic batch that is refused as a whole: another shard owns it, or there is no room for
  /// its writes. That reply reveals no data, so it can be sent at once. Requires request.atomic.
  std::optional<rpc::Reply> refuse_batch(const rpc::Request& request, TimePoint now);
  /// Executes a scan, a list of independent operations, or an atomic batch that was not refused. If a scan
  /// leaves `wait` pending, it has had no effect and its response is void.
  Response execute(const rpc::Request& request, TimePoint now, Effects& out, DiskWait* wait = nullptr) {
    return request.type == rpc::Type::scan ? scan(request, now, out, wait)
                                           : run_operations(request, now, out);
  }

 private:
  using Results = std::vector<OperationResult>;
  using Operations = std::span<const Operation>;

  Response scan(const rpc::Request& request, TimePoint now, Effects& out, DiskWait* wait);
  Response run_operations(const rpc::Request& request, TimePoint now, Effects& out);
  // These append one result for each operation.
  void run_each(const rpc::Request& request, TimePoint now, Results& results, Effects& out);
  void run_atomically(Operations operations, OnceId id, TimePoint now, Results& results, Effects& out);
  Errc plan(Operations operations, bool report_created, Results& results);

  void remove_expired(Operations operations, TimePoint now, Effects& out);
  std::shared_ptr<const Session> session_at(Seq depends_on) const;

  PrimaryState& state_;
  Journal& journal_;
  ExecutorOptions options_;
  WorkingSet records_;
  std::string outcome_;  // of the write that is being executed; kept for its memory
};

}  // namespace dkv
