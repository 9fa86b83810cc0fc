#include "actors/execution/executor.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string>

#include "actors/execution/idempotent_write.hpp"
#include "actors/execution/operations.hpp"
#include "actors/execution/prefix_read.hpp"
#include "actors/flow/read_charge.hpp"
#include "actors/reply.hpp"
#include "actors/store/scan_page.hpp"
#include "messages/limits.hpp"
#include "messages/text/no_reply.hpp"
#include "topology/atomic_batch.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {
// The memory of a queued reply, and of each of its results, apart from keys and values.
constexpr std::size_t kReplyBytes = 256;
constexpr std::size_t kResultBytes = 128;
// The longest delay of a write's reply during a checkpoint. Clients wait longer than this.
constexpr Duration kMaxPacing = 1s;
// What a batch may read apart from its results, such as the values that touches log again, and the large
// records of older releases. Beyond this it is refused, and clients send it again.
constexpr std::uint64_t kMaxBatchWork = kMaxValueBytes;

OperationResult turn_is_used() {
  return OperationResult::failed(Errc::overloaded, "the batch has used its turn; retry");
}

TimePoint paced_until(const PrimaryState& state, TimePoint now) {
  return std::clamp(state.copy.throttle().answer_at(), now, now + kMaxPacing);
}

/// The content types that fit into a message beside the most values.
constexpr std::size_t kReplyTypeBytes = std::size_t{512} << 10;

bool awaits_disk(const DiskWait* wait) { return wait != nullptr && wait->is_pending(); }

/// If the pending writes delete expired records, logs those deletes, discards the rest, and returns true.
/// remove_expired() misses a record that it or the sweep could not read.
bool keep_only_expiries(WorkingSet& records, Journal& journal, Effects& out) {
  std::vector<std::string> keys;
  for (const Event& event : records.batch().events()) {
    if (event.type == EventType::remove && event.expires_ms == kExpired) keys.emplace_back(event.key);
  }
  if (keys.empty()) return false;
  records.discard();
  for (const std::string& key : keys) journal.append(records.state().expiry_of(key), out);
  records.depend_on(records.state().head.seq);
  return true;
}

/// Lets emplace_back() construct a result in place, because moving one takes as long as finding it.
template <class Make>
struct ResultOf {
  Make make;
  operator OperationResult() const { return make(); }
};

OnceId batch_id(const rpc::Request& request) { return {request.client_id, request.number}; }
OnceId operation_id(const rpc::Request& request, const Operation& operation) {
  return {request.client_id, operation.number};
}
}  // namespace

std::optional<rpc::Reply> Executor::refuse_batch(const rpc::Request& request, TimePoint now) {
  if (request.type == rpc::Type::scan) return std::nullopt;
  const auto& operations = request.operations;
  if (const std::string_view key = home_key(*state_.topology, operations); !state_.owns(key))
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

ReplyTerms Executor::execute(const rpc::Request& request, rpc::Reply& reply, TimePoint now, Effects& out,
                             DiskWait* wait) {
  reply.request_id = request.request_id;
  reply.session.reset();
  return request.type == rpc::Type::scan ? scan(request, reply, now, out, wait)
                                         : run_operations(request, reply, now, out, wait);
}

/// A page also shows which keys are missing, so it depends on every earlier event.
ReplyTerms Executor::scan(const rpc::Request& request, rpc::Reply& reply, TimePoint now, Effects& out,
                          DiskWait* wait) {
  std::vector<std::string> expired;
  auto page = scan_page(state_.copy, *request.scan, now, &expired,
                        records_of(*state_.topology, state_.self.shard), wait);
  if (awaits_disk(wait)) return {};
  if (const auto error = journal_.backpressure(); page && !expired.empty() && error) page = *error;
  ReplyTerms terms{.bytes = kReplyBytes};
  if (page) {
    for (const std::string& key : expired) journal_.append(state_.expiry_of(key), out);
    for (const rpc::ScanItem& item : page->items)
      terms.bytes += kResultBytes + item.key.size() + item.value.size();
    reply.body = std::move(*page);
  } else {
    reply.body = page.error();
  }
  if (request.session) reply.session = session_at(state_.head.seq);
  if (options_.scans_wait) terms.depends_on = state_.head.seq;
  return terms;
}

[[gnu::flatten]] ReplyTerms Executor::run_operations(const rpc::Request& request, rpc::Reply& reply,
                                                     TimePoint now, Effects& out, DiskWait* wait) {
  if (request.read_charge && request.read_charge->is_exhausted()) {
    reply.body = request.read_charge->refuse();
    return {};
  }
  const Seq head_before = state_.head.seq;
  begin(now);
  const bool accepts_one_copy =
      request.ack == AckMode::local && state_.topology->min_in_sync == 1 &&
      std::ranges::none_of(request.operations, [](const Operation& one) { return is_on_lease(one.code); });
  if (accepts_one_copy) records_.accept_one_copy();
  if (!std::holds_alternative<Results>(reply.body)) reply.body.emplace<Results>();
  Results& executed = std::get<Results>(reply.body);  // a call that is used again has their memory
  executed.clear();
  executed.reserve(request.operations.size());
  if (request.atomic) {
    // Checks alone leave no outcome.
    const OnceId id = rpc::has_writes(request) ? batch_id(request) : OnceId{};
    run_atomically(request.operations, id, now, executed, out, wait);
    if (awaits_disk(wait)) return {};
  } else {
    run_each(request, now, executed, out);
  }
  ReplyTerms terms = conclude(request, reply);
  terms.accepts_one_copy = accepts_one_copy;
  if (records_.lacks_copies()) terms.has_writes = false;  // none was executed or recalled
  // A paced renewal would use up its holder's trust in the lease.
  const auto renews = [](const Operation& operation) { return operation.code == OpCode::lease_renew; };
  if (state_.head.seq != head_before && !std::ranges::all_of(request.operations, renews))
    terms.not_before = paced_until(state_, now);
  return terms;
}

WorkingSet& Executor::begin(TimePoint now) {
  records_.begin(now);
  verified_before_ = state_.copy.records().once_verified_bytes();
  state_.copy.reserved().highest_numbers().advance(
      now, options_.stored_outcomes ? options_.keep_outcomes : Duration::min());
  return records_;
}

Response Executor::make_response(const rpc::Request& request, Results executed) {
  rpc::Reply reply{request.request_id, std::move(executed)};
  const ReplyTerms terms = conclude(request, reply);
  return Response(std::move(reply), terms);
}

ReplyTerms Executor::conclude(const rpc::Request& request, rpc::Reply& reply) {
  const Results& results = std::get<Results>(reply.body);
  if (request.read_charge) request.read_charge->add(results);
  ReplyTerms terms{.depends_on = records_.depends_on(),
                   .ack = state_.topology->min_in_sync > 1 ? AckMode::committed : request.ack,
                   .bytes = kReplyBytes};
  for (std::size_t i = 0; i < results.size(); ++i) {
    const Operation& operation = request.operations[i];
    if (results[i].code == Errc::moved) continue;
    const bool is_read = !writes(operation) || reveals_state(results[i].code);
    const bool is_idempotent = writes(operation) && (batch_id(request) || operation_id(request, operation));
    if (is_read || is_on_lease(operation.code)) terms.ack = AckMode::committed;  // whatever was asked for
    if (!state_.lease_rules.renewal_waits && operation.code == OpCode::lease_renew) terms.depends_on = {};
    if (!is_read || is_idempotent) terms.has_writes = true;
    terms.bytes += kResultBytes + results[i].value.size();
  }
  if (request.session) reply.session = session_at(terms.depends_on);
  return terms;
}

void Executor::run_each(const rpc::Request& request, TimePoint now, Results& results, Effects& out) {
  std::size_t room = kMaxReplyValueBytes;
  const CopyRecords& stored = state_.copy.records();
  const std::uint64_t fetched_before = stored.fetched_bytes();
  for (const Operation& operation : request.operations) {
    if (!results.empty() && has_used_turn(stored.fetched_bytes() - fetched_before))
      return results.resize(request.operations.size(), turn_is_used());
    const OnceId id = operation_id(request, operation);
    if (!state_.owns(operation.key)) {
      results.push_back(moved_result(*state_.topology, operation.key));
    } else if (id && writes(operation)) {
      run_atomically({&operation, 1}, id, now, results, out);
    } else {
      const auto run = [&] { return run_operation(operation, records_, options_.max_value_bytes, room); };
      results.emplace_back(ResultOf<decltype(run)>{run});
      records_.flush(out);
    }
  }
}

/// The retry of an atomic batch starts over. So only work that the retry skips counts for it, and what it
/// fetches is bounded by what it may write.
bool Executor::has_used_turn(std::uint64_t fetched_bytes) const {
  return state_.copy.records().once_verified_bytes() - verified_before_ + fetched_bytes >= kMaxBatchWork;
}

[[gnu::noinline]] void Executor::run_atomically(Operations operations, OnceId id, TimePoint now,
                                                Results& results, Effects& out, DiskWait* wait) {
  if (!id) {
    remove_expired(operations, now, out);
    run_all(operations, {.now = now, .wait = wait}, results, out);
    return records_.flush_atomically(out);
  }
  const IdempotentWrite write(state_, id, operations, now);
  if (auto first = write.recall(records_)) {
    std::move(first->begin(), first->end(), std::back_inserter(results));
    return;
  }
  remove_expired(operations, now, out);
  const Errc failure = run_all(operations, {.report_created = true, .now = now, .wait = wait}, results, out);
  const auto own = std::span(results).last(operations.size());
  // A failed condition is recorded too, so that a delayed duplicate cannot succeed after the client saw the
  // failure. A refusal is not: the next attempt may succeed.
  if (failure == Errc::ok || (reveals_state(failure) && options_.outcomes_of_all)) {
    write.record(own, options_.keep_outcomes, outcome_, records_);
    outcome_space_.add(sender_, id, operations, own, now);
  }
  records_.flush_atomically(out);
  hide_unrequested(operations, own);
}

/// These deletes precede a batch, because its results depend on them even if it aborts.
void Executor::remove_expired(Operations operations, TimePoint now, Effects& out) {
  if (now < state_.copy.memtables().expiries().next_record() || journal_.backpressure()) return;
  for (const Operation& operation : operations) {
    if (operation.is_prefix || is_on_lease(operation.code)) continue;
    if (has_used_turn() || !records_.look_up(operation.key, Store::Check::header)) break;
  }
  records_.flush(out);
}

/// Leaves the writes of all operations pending, or none if one of them fails. Returns that failure.
Errc Executor::run_all(Operations operations, const Run& run, Results& results, Effects& out) {
  const std::size_t first = results.size();
  std::size_t room = kMaxReplyValueBytes;
  std::size_t type_bytes = 0;
  const Seq head_before = state_.head.seq;
  bool has_written = false;
  bool may_span_slots = true;
  for (Operation operation : operations) {
    if (run.report_created) operation.report_created = operation.code == OpCode::put;
    has_written = has_written || writes(operation);
    OperationResult result =
        has_used_turn() ? turn_is_used()
        : operation.is_prefix && !has_written
            ? run_prefix(operation, run, head_before, room, out)
            : run_operation(operation, records_, options_.max_value_bytes, room, run.is_part);
    if (result.content_type) type_bytes += result.content_type->size();
    if (type_bytes > room + kReplyTypeBytes) result = too_large_for_one_reply();
    if (may_span_slots && is_answer(result.code) &&
        std::max(kMaxReplyValueBytes - room, records_.batch().bytes()) > kMaxTransactionBytes) {
      may_span_slots = run.is_part || spans_slots(operations);
      if (may_span_slots) result = failed_result(transaction_too_large());
    }
    // The request's size is no bound, since a touch logs a value that the request does not contain.
    if (is_answer(result.code) && records_.batch().frame_bytes() > kMaxRequestBytes)
      result = OperationResult::failed(
          Errc::too_large,
          "the batch would write more than 17 MiB, and a touch writes its key's whole value again; split it");
    if (!is_answer(result.code)) {
      if (!keep_only_expiries(records_, journal_, out)) records_.discard();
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

/// A prefix also shows which keys are missing, so it depends on every earlier event.
OperationResult Executor::run_prefix(const Operation& operation, const Run& run, Seq head_before,
                                     std::size_t& room, Effects& out) {
  if (const auto valid = check(operation, options_.max_value_bytes); !valid)
    return failed_result(valid.error());
  records_.flush(out);  // no write precedes a prefix, so these are deletes of expired records
  OperationResult result = read_prefix(operation, state_, journal_, head_before, run.now, run.wait, out);
  if (options_.scans_wait) records_.depend_on(state_.head.seq);
  if (result.value.size() > room) return too_large_for_one_reply();
  room -= result.value.size();
  return run.is_part ? result : compare_etag(operation, std::move(result));
}

// ---- batches over several shards

std::optional<Response> Executor::recall(const rpc::Request& request, TimePoint now) {
  const OnceId id = batch_id(request);
  if (!id || !rpc::has_writes(request)) return std::nullopt;
  begin(now);
  auto first = IdempotentWrite(state_, id, request.operations, now).recall(records_);
  if (!first) return std::nullopt;
  Response response = make_response(request, std::move(*first));
  response.ack = AckMode::committed;
  if (state_.lacks_copies()) response.has_writes = false;  // its results are errors
  return response;
}

Plan Executor::plan(Operations part, std::span<const std::uint32_t> indexes, TimePoint now, Effects& out,
                    DiskWait* wait, const OnceUse& once) {
  DKV_ASSERT(part.size() == indexes.size());
  if (wait != nullptr) {
    rpc::Request reads;
    reads.atomic = true;
    reads.client_id = once.id.client_id;
    reads.number = once.id.number;
    reads.operations.assign(part.begin(), part.end());
    if (!state_.copy.prefetcher().prepare(reads, *wait)) return {};
  }
  begin(now);
  Plan plan;
  if (const auto error = refuse_reuse(state_, once, part, records_, now)) {
    plan.failure = error->code;
    plan.results.assign(part.size(), failed_result(*error));
    return plan;
  }
  remove_expired(part, now, out);
  do {
    plan.results.clear();
    plan.failure =
        run_all(part, {.report_created = true, .is_part = true, .now = now, .wait = wait}, plan.results, out);
    if (plan.failure != Errc::ok) return plan;
  } while (keep_only_expiries(records_, journal_, out));
  std::map<Position, std::uint32_t> writer_of;
  std::set<std::uint64_t> new_expiries;  // an expiry time that is not among them was kept from a record
  for (std::size_t i = 0; i < part.size(); ++i) {
    OperationResult& result = plan.results[i];
    if (writes(part[i]) && result.code == Errc::ok) {
      writer_of[result.version] = indexes[i];
      if (part[i].ttl.kind == Ttl::Kind::limited) new_expiries.insert(records_.expiry_of(part[i].ttl));
      PlannedWrite& write = plan.writes.emplace_back(records_.pending_write(result.version));
      write.operation = indexes[i];
      if (new_expiries.contains(write.expires_ms))
        write.ttl_ms = std::exchange(write.expires_ms, 0) - state_.copy.wall_ms(now);
    }
    if (const auto writer = writer_of.find(result.version); writer != writer_of.end())
      result.version = planned_version(writer->second);
  }
  records_.discard();
  return plan;
}

/// A write looks up nothing but the content type that it replaces.
bool Executor::prepare(std::span<const PlannedWrite> writes, DiskWait& wait) {
  std::vector<std::string> keys;
  for (const PlannedWrite& write : writes) {
    if (state_.copy.reserved().typed_slots().covers(write.key))
      keys.push_back(type_key(slot_of(write.key).value, write.key));
  }
  return state_.copy.prefetcher().prepare({}, std::vector<HashedKey>(keys.begin(), keys.end()), wait);
}

void Executor::stage(std::span<const PlannedWrite> writes, std::vector<WrittenVersion>& versions) {
  for (const PlannedWrite& write : writes) {
    const std::uint64_t expires_ms =
        write.ttl_ms != 0 ? records_.expiry_of({Ttl::Kind::limited, write.ttl_ms}) : write.expires_ms;
    const Position version =
        write.removes ? records_.remove(write.key)
                      : records_.put({write.key, write.value, expires_ms, write.content_type, write.lease});
    versions.push_back({write.operation, version});
  }
}

void Executor::stage_outcome(SlotId home, OnceId id, const Outcome& outcome, TimePoint now) {
  records_.put_reserved(records_.copy(OutcomeKey(home.value, id).view()), records_.keep(encode(outcome)),
                        outcome_expiry(state_, options_.keep_outcomes, now));
}

Response Executor::respond(const rpc::Request& request, Results results, TimePoint now) {
  records_.depend_on(state_.head.seq);
  hide_unrequested(request.operations, results);
  Response response = make_response(request, std::move(results));
  response.ack = AckMode::committed;
  if (response.has_writes) response.not_before = paced_until(state_, now);
  return response;
}

/// A key that is in no memtable has no dependency, but its last change may be as new as the last checkpoint.
/// A position before the epoch's start would be no event, so no watch could resume from it.
std::shared_ptr<const Session> Executor::session_at(Seq depends_on) const {
  const Position at{state_.epoch,
                    std::max({depends_on, state_.copy.checkpoints().applied().seq, state_.epoch_start})};
  return std::make_shared<const Session>(Session{state_.topology->version, {{state_.self.shard, at}}});
}

}  // namespace dkv
