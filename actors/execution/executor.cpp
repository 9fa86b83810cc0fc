#include "actors/execution/executor.hpp"

#include <algorithm>
#include <iterator>
#include <string>

#include "actors/execution/idempotent_write.hpp"
#include "actors/execution/operations.hpp"
#include "actors/reply.hpp"
#include "actors/store/scan_page.hpp"
#include "messages/limits.hpp"
#include "messages/no_reply.hpp"
#include "messages/read_charge.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {
// The memory of a queued reply, and of each of its results, apart from keys and values.
constexpr std::size_t kReplyBytes = 256;
constexpr std::size_t kResultBytes = 128;
// The longest delay of a write's reply during a checkpoint. Clients wait longer than this.
constexpr Duration kMaxPacing = 1s;

/// The write changed nothing, but its failure says something about the key, as a read does.
bool reveals_state(Errc code) {
  return code == Errc::not_found || code == Errc::condition_failed || code == Errc::not_a_counter ||
         code == Errc::reused;
}

OnceId batch_id(const rpc::Request& request) { return {request.client_id, request.number}; }
OnceId operation_id(const rpc::Request& request, const Operation& operation) {
  return {request.client_id, operation.number};
}
}  // namespace

std::optional<rpc::Reply> Executor::refuse_batch(const rpc::Request& request, TimePoint now) {
  if (request.type == rpc::Type::scan) return std::nullopt;
  const auto& operations = request.operations;
  if (const std::string_view key = operations.front().key; !state_.owns(key))
    return rpc::Reply{request.request_id, Results(operations.size(), moved_result(*state_.topology, key))};
  if (!rpc::has_writes(request)) return std::nullopt;
  std::size_t value_bytes = 0;
  for (const Operation& operation : operations) value_bytes += operation.value.size();
  auto error = records_.refusal(std::any_of(operations.begin(), operations.end(), adds_data), value_bytes);
  if (!error) return std::nullopt;
  const OnceId id = batch_id(request);
  if (id && IdempotentWrite(state_, id, operations, now).has_outcome()) return std::nullopt;
  return rpc::Reply{request.request_id, std::move(*error)};
}

/// A page also shows which keys are missing, so it depends on every earlier event.
Response Executor::scan(const rpc::Request& request, TimePoint now, Effects& out, DiskWait* wait) {
  std::vector<std::string> expired;
  auto page = scan_page(state_.copy, *request.scan, now, &expired,
                        records_of(*state_.topology, state_.self.shard), wait);
  if (wait != nullptr && wait->is_pending()) return {};
  if (const auto error = journal_.backpressure(); page && !expired.empty() && error) page = *error;
  Response response{.reply = {request.request_id, {}}, .bytes = kReplyBytes};
  if (page) {
    for (const std::string& key : expired) journal_.append({EventType::remove, key, {}}, out);
    for (const rpc::ScanItem& item : page->items)
      response.bytes += kResultBytes + item.key.size() + item.value.size();
    response.reply.body = std::move(*page);
  } else {
    response.reply.body = page.error();
  }
  if (request.session) response.reply.session = session_at(state_.head.seq);
  if (options_.scans_wait) response.depends_on = state_.head.seq;
  return response;
}

Response Executor::run_operations(const rpc::Request& request, TimePoint now, Effects& out) {
  if (request.read_charge && request.read_charge->is_exhausted())
    return {.reply = {request.request_id, ReadCharge::refusal()}};
  const Seq head_before = state_.head.seq;
  records_.begin(now);
  state_.copy.highest_numbers().advance(now,
                                        options_.stored_outcomes ? options_.keep_outcomes : Duration::min());
  Results executed;
  executed.reserve(request.operations.size());
  if (request.atomic) {
    run_atomically(request.operations, batch_id(request), now, executed, out);
  } else {
    run_each(request, now, executed, out);
  }
  if (request.read_charge) request.read_charge->add(executed);
  Response response{.reply = {request.request_id, std::move(executed)},
                    .depends_on = records_.depends_on(),
                    .ack = state_.topology->min_in_sync > 1 ? AckMode::committed : request.ack,
                    .bytes = kReplyBytes};
  const Results& results = std::get<Results>(response.reply.body);
  for (std::size_t i = 0; i < results.size(); ++i) {
    const Operation& operation = request.operations[i];
    if (results[i].code == Errc::moved) continue;
    const bool is_read = !writes(operation) || reveals_state(results[i].code);
    const bool is_idempotent = writes(operation) && (batch_id(request) || operation_id(request, operation));
    if (is_read) response.ack = AckMode::committed;  // whatever the client asked for
    if (!is_read || is_idempotent) response.has_writes = true;
    response.bytes += kResultBytes + results[i].value.size();
  }
  if (state_.lacks_copies()) response.has_writes = false;  // none was executed or recalled
  if (request.session) response.reply.session = session_at(response.depends_on);
  if (state_.head.seq != head_before)
    response.not_before = std::clamp(state_.copy.answer_at(), now, now + kMaxPacing);
  return response;
}

void Executor::run_each(const rpc::Request& request, TimePoint now, Results& results, Effects& out) {
  std::size_t room = kMaxReplyValueBytes;
  for (const Operation& operation : request.operations) {
    const OnceId id = operation_id(request, operation);
    if (!state_.owns(operation.key)) {
      results.push_back(moved_result(*state_.topology, operation.key));
    } else if (id && writes(operation)) {
      run_atomically({&operation, 1}, id, now, results, out);
    } else {
      results.push_back(run_operation(operation, records_, options_.max_value_bytes, room));
      records_.flush(out);
    }
  }
}

void Executor::run_atomically(Operations operations, OnceId id, TimePoint now, Results& results,
                              Effects& out) {
  if (!id) {
    remove_expired(operations, now, out);
    plan(operations, false, results);
    return records_.flush_atomically(out);
  }
  const IdempotentWrite write(state_, id, operations, now);
  if (auto first = write.recall(records_)) {
    std::move(first->begin(), first->end(), std::back_inserter(results));
    return;
  }
  remove_expired(operations, now, out);
  const Errc failure = plan(operations, true, results);
  const auto own = std::span(results).last(operations.size());
  // A failed condition is recorded too, so that a delayed duplicate cannot succeed after the client saw the
  // failure. A refusal is not: the next attempt may succeed.
  if (failure == Errc::ok || (reveals_state(failure) && options_.outcomes_of_all))
    write.record(own, options_.keep_outcomes, outcome_, records_);
  records_.flush_atomically(out);
  write.hide_unrequested(own);
}

/// These deletes precede a batch, because its results depend on them even if it aborts.
void Executor::remove_expired(Operations operations, TimePoint now, Effects& out) {
  if (now < state_.copy.expiries().next_record() || journal_.backpressure()) return;
  for (const Operation& operation : operations) {
    if (!records_.look_up(operation.key, Store::Check::header)) break;
  }
  records_.flush(out);
}

/// Leaves the writes of all operations pending, or none if one of them fails. Returns that failure.
Errc Executor::plan(Operations operations, bool report_created, Results& results) {
  const std::size_t first = results.size();
  std::size_t room = kMaxReplyValueBytes;
  for (Operation operation : operations) {
    if (report_created) operation.report_created = operation.code == OpCode::put;
    OperationResult result = run_operation(operation, records_, options_.max_value_bytes, room);
    // The request's size is no bound, since a touch logs a value that the request does not contain.
    if (is_answer(result.code) && records_.batch().frame_bytes() > kMaxRequestBytes)
      result = OperationResult::failed(Errc::too_large, "the batch would write more than 17 MiB; split it");
    if (!is_answer(result.code)) {
      records_.discard();
      const std::size_t index = results.size();
      results.resize(first);
      results.resize(first + operations.size(), aborted());
      results[index] = std::move(result);
      return results[index].code;
    }
    results.push_back(std::move(result));
  }
  return Errc::ok;
}

/// A key that is in no memtable has no dependency, but its last change may be as new as the last checkpoint.
std::shared_ptr<const Session> Executor::session_at(Seq depends_on) const {
  const Position at{state_.epoch, std::max(depends_on, state_.copy.store_applied().seq)};
  return std::make_shared<const Session>(Session{state_.topology->version, {{state_.self.shard, at}}});
}

}  // namespace dkv
