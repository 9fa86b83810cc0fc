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
#include "actors/execution/outcome_space.hpp"
#include "actors/execution/plan.hpp"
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
  OutcomeBudgets outcome_budgets{};
};

/// The conditions for sending a reply.
struct ReplyTerms {
  Seq depends_on{};                  // send it once this event is committed,
  AckMode ack = AckMode::committed;  // or, if this is `local`, on the primary's disk
  bool has_writes = false;           // if it can never be sent, the outcome is unknown
  bool accepts_one_copy = false;     // G1: the request has ack=local
  std::size_t bytes = 0;             // approximate size in memory
  TimePoint not_before{};            // set if it appended events; slows writers during a checkpoint
};

struct Response : ReplyTerms {
  Response() = default;
  explicit Response(rpc::Reply&& given, const ReplyTerms& terms = {})
      : ReplyTerms(terms), reply(std::move(given)) {}

  rpc::Reply reply;
};

class Executor {
 public:
  using Results = std::vector<OperationResult>;
  using Operations = std::span<const Operation>;

  Executor(PrimaryState& state, Journal& journal, const ExecutorOptions& options)
      : state_(state), journal_(journal), options_(options), records_(state, journal) {}

  OutcomeSpace& outcome_space() { return outcome_space_; }
  /// The outcomes that execute() writes from now on count for this sender.
  void set_sender(SenderId sender) { sender_ = sender; }

  /// The reply to an atomic batch that is refused as a whole: another shard owns its home, or there is no
  /// room for its writes. That reply reveals no data, so it can be sent at once.
  /// Requires request.atomic.
  std::optional<rpc::Reply> refuse_batch(const rpc::Request& request, TimePoint now);
  /// Executes a scan, a list of independent operations, or an atomic batch that was not refused and is within
  /// this shard. If it leaves `wait` pending, it has had no effect and its reply is void.
  ReplyTerms execute(const rpc::Request& request, rpc::Reply& reply, TimePoint now, Effects& out,
                     DiskWait* wait = nullptr);
  Response execute(const rpc::Request& request, TimePoint now, Effects& out, DiskWait* wait = nullptr) {
    Response response;
    static_cast<ReplyTerms&>(response) = execute(request, response.reply, now, out, wait);
    return response;
  }

  // The steps of a batch over several shards.

  /// The response to an idempotent batch that has an outcome already.
  std::optional<Response> recall(const rpc::Request& request, TimePoint now);
  /// Executes this shard's part, and logs nothing but the deletes of expired records. `indexes` has the
  /// position of each operation in the whole batch. If it leaves `wait` pending, the plan is void.
  Plan plan(Operations part, std::span<const std::uint32_t> indexes, TimePoint now, Effects& out,
            DiskWait* wait = nullptr, const OnceUse& once = {});
  /// Whether stage() can run without the disk. If not, `wait` is pending.
  bool prepare(std::span<const PlannedWrite> writes, DiskWait& wait);
  /// Starts a frame. Fill it with the two functions below and with reserved records, then flush the returned
  /// set atomically.
  WorkingSet& begin(TimePoint now);
  /// Adds the writes, which must outlive the flush, and appends their versions. It never fails.
  void stage(std::span<const PlannedWrite> writes, std::vector<WrittenVersion>& versions);
  /// Adds the outcome of an idempotent batch. Its results must hold no planned versions.
  void stage_outcome(SlotId home, OnceId id, const Outcome& outcome, TimePoint now);
  /// The response with these results, which depends on the head.
  Response respond(const rpc::Request& request, Results results, TimePoint now);

 private:
  /// How run_all() treats its operations.
  struct Run {
    bool report_created = false;
    bool is_part = false;  // of a batch over several shards
    TimePoint now{};
    DiskWait* wait = nullptr;
  };

  ReplyTerms scan(const rpc::Request& request, rpc::Reply& reply, TimePoint now, Effects& out,
                  DiskWait* wait);
  ReplyTerms run_operations(const rpc::Request& request, rpc::Reply& reply, TimePoint now, Effects& out,
                            DiskWait* wait);
  /// Requires a reply with results, and adds its session.
  ReplyTerms conclude(const rpc::Request& request, rpc::Reply& reply);
  Response make_response(const rpc::Request& request, Results executed);
  // These append one result for each operation.
  void run_each(const rpc::Request& request, TimePoint now, Results& results, Effects& out);
  void run_atomically(Operations operations, OnceId id, TimePoint now, Results& results, Effects& out,
                      DiskWait* wait = nullptr);
  Errc run_all(Operations operations, const Run& run, Results& results, Effects& out);
  OperationResult run_prefix(const Operation& operation, const Run& run, Seq head_before, std::size_t& room,
                             Effects& out);

  bool has_used_turn(std::uint64_t fetched_bytes = 0) const;
  void remove_expired(Operations operations, TimePoint now, Effects& out);
  std::shared_ptr<const Session> session_at(Seq depends_on) const;

  PrimaryState& state_;
  Journal& journal_;
  ExecutorOptions options_;
  WorkingSet records_;
  OutcomeSpace outcome_space_{state_, options_.outcome_budgets, options_.keep_outcomes};
  SenderId sender_ = 0;
  std::uint64_t verified_before_ = 0;  // CopyRecords::once_verified_bytes() at begin()
  std::string outcome_;                // of the write that is being executed; kept for its memory
};

}  // namespace dkv
