#include "gateway/server/http/queues/job_api.hpp"

#include <fmt/core.h>

#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/http/queues/job_steps.hpp"
#include "gateway/server/http/queues/take.hpp"
#include "gateway/text/utf8.hpp"
#include "messages/text/duration_text.hpp"
#include "messages/try.hpp"

namespace dkv::http {

namespace {

using JobRequestResult = Result<std::unique_ptr<KeyRequest>>;

constexpr std::chrono::milliseconds kDefaultJobHold = std::chrono::seconds(30);

Result<std::chrono::milliseconds> read_job_hold(const Parameters& parameters) {
  const std::string* text = parameters.find("hold");
  const auto hold = text != nullptr ? parse_duration(*text) : kDefaultJobHold;
  if (hold && *hold >= jobs::kMinJobHold && *hold <= jobs::kMaxJobHold) return *hold;
  return Error{Errc::bad_request, "'hold' must be a duration with a unit, from 100ms to 24h, such as 30s"};
}

Result<jobs::Queue> queue_after(std::string_view prefix, const Target& target) {
  DKV_TRY(const std::string name, percent_decode(target.path.substr(prefix.size()), false));
  return jobs::Queue::named(name);
}

JobRequestResult read_add_request(const AuthorizedBackend& backend, const Request& request,
                                  const Target& target) {
  DKV_TRY(jobs::Queue queue, queue_after(kQueuePrefix, target));
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"delay"}); !added) return added.error();
  const std::string* delay_text = parameters.find("delay");
  DKV_TRY(const auto delay, jobs::read_delay(delay_text != nullptr ? *delay_text : "0"));
  DKV_TRY(OnceId once, once_id(request.fields));
  if (const auto allowed = admit_to_queue(backend, queue, once); !allowed) return allowed.error();
  if (const auto fits = jobs::check_job_size(request.body.size()); !fits) return fits.error();
  KeyRequest put;
  if (const auto read = read_body_as_value(put, request); !read) return read.error();
  put.once = once;
  return add_job(std::move(put), std::move(queue), jobs::JobPath::make(delay),
                 idempotency_key_of(request.fields));
}

Error no_body_for_job() {
  return {Errc::bad_request, no_body_expected().message + "; put its parameters into the URL"};
}

Result<std::string> read_worker_name(const Fields& fields) {
  if (fields.worker.size() <= jobs::kMaxWorkerNameBytes && is_utf8(fields.worker))
    return std::string(fields.worker);
  return Error{Errc::bad_request, "X-Worker must have at most 200 bytes of UTF-8"};
}

/// They are separated by white space.
Result<std::vector<jobs::Receipt>> read_receipts(std::string_view body, const jobs::Queue& queue) {
  constexpr std::string_view kSpace = " \t\r\n";
  std::vector<jobs::Receipt> receipts;
  for (std::size_t at = 0; (at = body.find_first_not_of(kSpace, at)) != body.npos;) {
    const std::string_view text = body.substr(at, body.find_first_of(kSpace, at) - at);
    at += text.size();
    auto receipt = jobs::Receipt::parse(text);
    if (receipts.size() == jobs::kMaxTakeCount)
      return Error{Errc::bad_request, "a take can finish at most 256 jobs"};
    if (!receipt || receipt->queue.name() != queue.name()) {
      return Error{Errc::bad_request,
                   fmt::format("receipt {} of the body is {}", receipts.size() + 1,
                               receipt ? "of another queue" : "malformed; send one on each line, unchanged")};
    }
    receipts.push_back(std::move(*receipt));
  }
  return receipts;
}

/// Fills in the receipts and the count of a take that has the parameter.
Result<void> read_counted_take(const Parameters& parameters, const Request& request, Take& take) {
  take.has_count = true;
  DKV_TRY(take.taker.receipts, read_receipts(request.body, take.queue));
  take.has_receipts = !take.taker.receipts.empty();
  if (take.has_receipts && parameters.find("wait") != nullptr)
    return Error{Errc::bad_request, "a take that finishes jobs does not wait; leave 'wait' out"};
  DKV_TRY(take.taker.count,
          read_whole_number(parameters, "count", jobs::kMaxTakeCount, 1, take.has_receipts ? 0 : 1));
  return {};
}

JobRequestResult read_take_request(const AuthorizedBackend& backend, const Request& request,
                                   const Target& target) {
  DKV_TRY(jobs::Queue queue, queue_after(kTakePrefix, target));
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"wait", "hold", "tries", "count", "raw"}); !added)
    return added.error();
  if (request.fields.idempotency_key)
    return Error{Errc::bad_request, "a take cannot be repeated, so it does not accept Idempotency-Key"};
  auto take = std::make_shared<Take>(Take{std::move(queue), {}});
  DKV_TRY(take->taker.hold, read_job_hold(parameters));
  DKV_TRY(take->taker.max_tries,
          read_whole_number(parameters, "tries", jobs::kMaxJobTries, jobs::kDefaultJobTries));
  DKV_TRY(take->taker.worker, read_worker_name(request.fields));
  DKV_TRY(take->is_raw, read_flag(parameters, "raw"));
  if (parameters.find("count") != nullptr) {
    if (const auto read = read_counted_take(parameters, request, *take); !read) return read.error();
  } else if (!request.body.empty()) {
    return Error{Errc::bad_request, no_body_for_job().message + ". Receipts to finish need 'count'"};
  }
  DKV_TRY(auto waiting, read_waiting(parameters, request));
  OnceId none;
  if (const auto allowed = admit_to_queue(backend, take->queue, none); !allowed) return allowed.error();
  if (!waiting)
    waiting = std::make_shared<Waiting>(Waiting{std::chrono::steady_clock::now(), request.caller});
  waiting->take = std::move(take);
  return take_job(std::move(waiting));
}

/// `name`: the request's only parameter, which is not `hold`.
Result<jobs::GivingBack> read_giving_back(std::string_view name, const std::string& value,
                                          const Request& request) {
  using Kind = jobs::GivingBack::Kind;
  const std::string_view body = request.body;
  if (name != "dead") {
    DKV_TRY(const auto delay, jobs::read_delay(value, name));
    if (name == "snooze") return jobs::GivingBack{Kind::snooze, delay};
    // A malformed header must not keep the job held.
    const auto error = percent_decode(request.fields.job_error, false);
    return jobs::GivingBack{Kind::retry, delay, error ? *error : std::string(request.fields.job_error)};
  }
  if (value != "true") return Error{Errc::bad_request, "the parameter 'dead' must be true"};
  if (body.size() > jobs::kMaxJobErrorBytes)
    return Error{Errc::too_large, "a job's error may have at most 4,096 bytes"};
  if (!is_utf8(body)) return Error{Errc::bad_request, "a job's error must be UTF-8"};
  return jobs::GivingBack{Kind::set_aside, {}, std::string(body)};
}

JobRequestResult read_receipt_request(const AuthorizedBackend& backend, const Request& request,
                                      const Target& target) {
  DKV_TRY(const std::string text, percent_decode(target.path.substr(kReceiptPrefix.size()), false));
  DKV_TRY(jobs::Receipt receipt, jobs::Receipt::parse(text));
  OnceId once = OnceId::of("finish " + text);
  if (const auto allowed = admit_to_queue(backend, receipt.queue, once); !allowed) return allowed.error();
  if (request.method == "DELETE") {
    if (!request.body.empty()) return no_body_for_job();
    if (const auto none = expect_no_parameters(target); !none) return none.error();
    return finish_job(receipt, once);
  }
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"hold", "delay", "snooze", "dead"}); !added)
    return added.error();
  std::vector<std::string> given = {"hold", "delay", "snooze", "dead"};
  std::erase_if(given, [&](const std::string& name) { return parameters.find(name) == nullptr; });
  if (given != std::vector<std::string>{"dead"} && !request.body.empty()) return no_body_for_job();
  if (given.size() != 1) {
    return Error{Errc::bad_request,
                 "give either 'hold' to extend the hold, 'delay' or 'snooze' to give the job back, or 'dead' "
                 "to set it aside; DELETE finishes it"};
  }
  if (given.front() == "hold") {
    DKV_TRY(const auto hold, read_job_hold(parameters));
    DKV_TRY(const std::string worker, read_worker_name(request.fields));
    return extend_hold(receipt, hold, worker);
  }
  DKV_TRY(jobs::GivingBack how, read_giving_back(given.front(), *parameters.find(given.front()), request));
  return give_job_back(std::move(receipt), std::move(how));
}

}  // namespace

Result<void> admit_to_queue(const AuthorizedBackend& backend, const jobs::Queue& queue, OnceId& once,
                            OpCode code) {
  auto allowed = backend.admit({code, queue.base(), {}}, once);
  if (allowed || allowed.error().code != Errc::forbidden) return allowed;
  return Error{Errc::forbidden, allowed.error().message + ": the queue's keys begin with " + queue.base()};
}

JobRequestResult read_job_request(const AuthorizedBackend& backend, const Request& request,
                                  const Target& target) {
  if (target.path.starts_with(kQueuePrefix)) return read_add_request(backend, request, target);
  if (target.path.starts_with(kTakePrefix)) return read_take_request(backend, request, target);
  return read_receipt_request(backend, request, target);
}

}  // namespace dkv::http
