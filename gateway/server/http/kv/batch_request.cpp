#include "gateway/server/http/kv/batch_request.hpp"

#include <algorithm>

#include "actors/runtime/traffic_sampler.hpp"
#include "gateway/common/json/batch.hpp"
#include "gateway/common/json/batch_jobs.hpp"
#include "gateway/common/json/json.hpp"
#include "gateway/common/json/scan_page.hpp"
#include "gateway/server/http/kv/prefix_listing.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/http/protocol/conditions.hpp"
#include "gateway/server/http/protocol/pages.hpp"
#include "messages/order_guard.hpp"
#include "messages/own_bytes.hpp"
#include "messages/text/no_reply.hpp"
#include "messages/value_buffers.hpp"
#include "topology/atomic_batch.hpp"

namespace dkv::http {

namespace {
/// The event loop renders answers up to these sizes, in about 0.1 ms.
constexpr std::size_t kMaxInlineResults = 512;
constexpr std::size_t kMaxInlineValueBytes = std::size_t{128} << 10;
/// A prefix's value may hold a record in every few bytes, and each becomes a JSON object.
constexpr std::size_t kPrefixRenderCost = 64;

bool is_refused_whole(const rpc::Reply& reply) {
  const auto* error = std::get_if<Error>(&reply.body);
  return error != nullptr && error->code == Errc::overloaded;
}

/// Whether the operation has not run, for a reason that is not the caller's.
bool is_refused_by_node(const OperationResult& result) {
  using enum Errc;
  const Errc code = result.code;
  return code == overloaded || code == unavailable || code == disk_full || code == io_error ||
         code == corrupt;
}

/// For a batch of which nothing has run. The results stay, and `error` shows clients that no proxy has
/// answered.
[[gnu::noinline]] void report_batch_refusal(const std::vector<OperationResult>& results, Answer& answer) {
  const OperationResult& worst = *std::ranges::max_element(
      results, {}, [](const OperationResult& one) { return http_status(one.code); });
  answer.status = http_status(worst.code);
  answer.body = with_error(std::move(answer.body), {worst.code, worst.message});
}
}  // namespace

std::variant<std::unique_ptr<BatchRequest>, Answer> BatchRequest::read(const Context& context,
                                                                       const Request& request,
                                                                       const Target& target,
                                                                       std::string_view page_origin) {
  auto batch = std::make_unique<BatchRequest>();
  const auto taken = request.method == "POST" ? batch->take_batch(request, target)
                                              : batch->take_prefix_wait(request, target);
  if (!taken) return answer_to(taken.error());
  const auto session = session_of(request.fields);
  if (!session) return answer_to(session.error());
  if (const auto allowed = context.backend.admit(batch->request_); !allowed)
    return batch->refusal_for(allowed.error(), context.backend);
  if (batch->naming_) {
    if (const auto allowed = context.backend.admit(*batch->naming_); !allowed)
      return answer_to(allowed.error());
  }

  batch->request_.session = batch->session_ = *session;
  batch->has_writes_ = rpc::has_writes(batch->request_);
  batch->page_origin_ = page_origin;
  batch->room_->gate = &context.answers;
  const std::size_t bytes = most_result_bytes(batch->request_.operations, context.options.max_value_bytes);
  if (batch->has_writes_ && bytes > kSmallBytes)
    batch->answer_bytes_ = std::min(bytes, context.options.max_value_bytes);
  return batch;
}

/// Names the forbidden operation.
[[gnu::noinline]] Answer BatchRequest::refusal_for(const Error& error,
                                                   const AuthorizedBackend& backend) const {
  Answer answer = answer_to(error);
  if (error.code != Errc::forbidden || waiting_) return answer;
  const auto results = backend.refusal_of(request_);
  const auto found = std::ranges::find(results, Errc::forbidden, &OperationResult::code);
  const auto place = static_cast<std::size_t>(found - results.begin());
  answer.body = error_json(error, jobs_ ? jobs_->index_of(place) : place);
  return answer;
}

[[gnu::noinline]] std::unique_ptr<BatchRequest> BatchRequest::of_stream(const rpc::Request& request,
                                                                        bool fixed_order) {
  auto batch = std::make_unique<BatchRequest>();
  const auto bytes = std::make_shared<std::string>();
  batch->request_ = request;
  own_bytes(batch->request_.operations, *bytes);
  batch->request_.owner = bytes;
  batch->fixed_order_ = fixed_order;
  batch->has_writes_ = rpc::has_writes(request);
  return batch;
}

Result<void> BatchRequest::take_batch(const Request& request, const Target& target) {
  if (auto none = expect_no_parameters(target); !none) return none;
  auto parsed = read_batch(request.body, &jobs_);
  if (!parsed) return parsed.error();
  const auto once = once_id(request.fields);
  if (!once) return once.error();
  request_ = std::move(*parsed);
  set_once(request_, *once);
  if (const auto key = request.fields.idempotency_key) fixed_order_ = key->starts_with(kFixedOrderPrefix);
  if (!jobs_ || !*once) return {};
  if (auto naming = jobs_->naming_request(idempotency_key_of(request.fields), request_))
    naming_ = std::make_unique<rpc::Request>(std::move(*naming));
  return {};
}

[[gnu::noinline]] bool BatchRequest::take_names(rpc::Reply& reply) {
  if (is_refused_whole(reply)) return false;
  const std::size_t count = std::exchange(naming_, nullptr)->operations.size();
  auto refusal = jobs_->take_names(results_of(reply.body, count), request_);
  if (refusal) reply.body = std::move(*refusal);
  return !refusal;
}

Result<void> BatchRequest::take_prefix_wait(const Request& request, const Target& target) {
  if (!request.body.empty()) return no_body_expected();
  Parameters parameters;
  if (auto added = parameters.add(
          target.query, {"prefix", "wait", "keys_only", "read", "slice", "reverse", "sizes", "count"});
      !added)
    return added;
  if (auto off = expect_false(parameters, {"reverse", "sizes", "count"}, "cannot be combined with 'wait'");
      !off)
    return off;
  auto waiting = read_waiting(parameters, request);
  if (!waiting) return waiting.error();
  const auto keys_only = read_flag(parameters, "keys_only");
  if (!keys_only) return keys_only.error();
  const auto is_slice = read_flag(parameters, "slice");
  if (!is_slice) return is_slice.error();
  waiting_ = std::move(*waiting);
  waiting_->is_slice = *is_slice;
  keys_only_ = *keys_only;
  is_head_ = request.method == "HEAD";
  const std::string* given = parameters.find("prefix");
  const auto prefix = std::make_shared<const std::string>(given != nullptr ? *given : "");
  request_.atomic = true;
  request_.operations.push_back({.key = *prefix, .value = {}, .is_prefix = true});
  request_.owner = prefix;
  return {};
}

[[gnu::noinline]] bool BatchRequest::Room::cover(std::size_t bytes) {
  if (gate == nullptr) return false;
  const std::lock_guard lock(mutex);
  if (bytes > granted_bytes) return gate->reserve(share, sender, bytes);
  if (bytes > share.amount()) gate->count(share, sender, bytes);
  return true;
}

void BatchRequest::start(Reservation& room, SenderId sender) {
  room_->sender = sender;
  room_->granted_bytes = room.amount();
  if (room) room_->share = std::move(room);
}

void BatchRequest::lend_room() {
  const std::lock_guard lock(room_->mutex);
  room_->share.set(std::min<std::size_t>(room_->share.amount(), memory_bytes() + room_->value_bytes));
}

std::size_t BatchRequest::transaction_bytes() const {
  if (!request_.atomic || waiting_ || !spans_slots(request_.operations)) return 0;
  return 2 * price_of(request_.operations).running;  // on its home, and on the keys' shards
}

[[gnu::noinline]] std::size_t BatchRequest::missing_room(const rpc::Reply& reply, Reservation& room) {
  if (waiting_) return 0;  // the listing has its own
  if (is_refused_whole(reply)) return may_pause() ? 0 : memory_bytes();
  if (!has_writes_ && !std::holds_alternative<Error>(reply.body)) {
    const std::size_t result_bytes = most_result_bytes(request_.operations, 0);
    const std::size_t value_bytes = std::min<std::size_t>(room_->value_bytes, kMaxReplyValueBytes);
    // Further values may have been on their way.
    if (room_->is_refused) return result_bytes + std::min(2 * value_bytes, kMaxReplyValueBytes);
    const std::size_t bytes = result_bytes + value_bytes;
    if (bytes > kSmallBytes && !room_->cover(bytes)) return bytes;
  }
  const std::lock_guard lock(room_->mutex);  // after a timeout, the backend may still be running
  room = std::move(room_->share);
  return 0;
}

ClusterRequest BatchRequest::cluster_request() const {
  if (naming_) return {make_call(*naming_)};
  ClusterRequest call{make_call(request_)};
  call.fixed_order = fixed_order_;
  if (has_writes_ && answer_bytes_ == 0) return call;
  call.reserve_value = [room = room_, may_refuse = !has_writes_](std::size_t more) {
    const std::size_t bytes = room->value_bytes.load(std::memory_order_relaxed) + more;
    room->value_bytes.store(bytes, std::memory_order_relaxed);
    if (bytes > kSmallBytes && !room->cover(std::min(bytes, kMaxReplyValueBytes)) && may_refuse)
      room->is_refused = true;
    return !room->is_refused;
  };
  return call;
}

bool BatchRequest::is_slow_to_finish(const rpc::Reply& reply) const {
  if (room_->is_refused) return false;
  if (waiting_) return waiting_->listing && waiting_->listing->is_slow_to_answer(keys_only_);
  std::size_t bytes = 0;
  if (const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body)) {
    for (const OperationResult& result : *results) bytes += result.value.size();
  }
  if (std::ranges::any_of(request_.operations, &Operation::is_prefix)) bytes *= kPrefixRenderCost;
  return request_.operations.size() > kMaxInlineResults || bytes > kMaxInlineValueBytes;
}

[[gnu::noinline]] Answer BatchRequest::finish(rpc::Reply reply) {
  if (sampled_) sampled_->finish(reply);
  Answer answer = answer_for(std::move(reply));
  let_read(page_origin_, answer);
  return answer;
}

Answer BatchRequest::answer_for(rpc::Reply reply) {
  const bool is_on_event_loop = !is_slow_to_finish(reply);  // other threads never reuse buffers
  auto results = results_of(std::move(reply.body), request_.operations.size());
  if (session_ && reply.session) session_->take(*reply.session);
  Answer answer = with_session(waiting_ ? listing_for(results.front())
                               : jobs_  ? json_answer(batch_json(request_.operations, results, *jobs_))
                                        : json_answer(batch_json(request_.operations, results)),
                               session_);
  if (is_on_event_loop) recycle_values(results);
  if (waiting_) return answer;
  if (request_.atomic) {  // it has the status of the operation that failed
    for (const OperationResult& result : results) {
      if (!is_answer(result.code) && result.code != Errc::aborted) answer.status = http_status(result.code);
    }
  } else if (std::ranges::all_of(results, is_refused_by_node)) {
    // After an error status, a caller would repeat the operations that have run.
    report_batch_refusal(results, answer);
  }
  if (answer.status == 429 || answer.status == 503) answer.headers.add("Retry-After", "1");
  return answer;
}

Answer BatchRequest::listing_for(const OperationResult& result) const {
  if (result.code == Errc::repeat) return {204, "", "", {}};
  if (result.code != Errc::ok) return answer_to(Error{result.code, result.message});
  Answer answer = waiting_->listing ? waiting_->listing->answer(keys_only_)
                  : waiting_->known ? Answer{304, "", "", {}}
                                    : json_answer(page_json({}, keys_only_));
  if (answer.status < 400) answer.headers.add("ETag", etag(result.version));
  return answer;
}

}  // namespace dkv::http
