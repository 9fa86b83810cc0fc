#include "gateway/server/http/queues/job_api.hpp"

#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/http/queues/job_steps.hpp"
#include "gateway/server/http/queues/take.hpp"
#include "messages/try.hpp"

namespace dkv::http {

namespace {

using JobRequestResult = Result<std::unique_ptr<KeyRequest>>;

constexpr std::chrono::milliseconds kDefaultJobHold = std::chrono::seconds(30);
constexpr std::uint64_t kDefaultJobTries = 5;

Result<std::chrono::milliseconds> read_job_hold(const Parameters& parameters) {
  const std::string* text = parameters.find("hold");
  const auto hold = text != nullptr ? jobs::parse_time_span(*text) : kDefaultJobHold;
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

JobRequestResult read_take_request(const AuthorizedBackend& backend, const Request& request,
                                   const Target& target) {
  DKV_TRY(jobs::Queue queue, queue_after(kTakePrefix, target));
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"wait", "hold", "tries"}); !added)
    return added.error();
  if (request.fields.idempotency_key)
    return Error{Errc::bad_request, "a take cannot be repeated, so it does not accept Idempotency-Key"};
  DKV_TRY(const auto hold, read_job_hold(parameters));
  DKV_TRY(const std::uint64_t tries,
          read_positive(parameters, "tries", jobs::kMaxJobTries, kDefaultJobTries));
  DKV_TRY(auto waiting, read_waiting(parameters, request));
  OnceId none;
  if (const auto allowed = admit_to_queue(backend, queue, none); !allowed) return allowed.error();
  if (!waiting)
    waiting = std::make_shared<Waiting>(Waiting{std::chrono::steady_clock::now(), request.caller});
  waiting->take = std::make_shared<Take>(Take{std::move(queue), {0, hold, tries}});
  return take_job(std::move(waiting));
}

JobRequestResult read_receipt_request(const AuthorizedBackend& backend, const Request& request,
                                      const Target& target) {
  DKV_TRY(const std::string text, percent_decode(target.path.substr(kReceiptPrefix.size()), false));
  DKV_TRY(jobs::Receipt receipt, jobs::Receipt::parse(text));
  OnceId once = OnceId::of("finish " + text);
  if (const auto allowed = admit_to_queue(backend, receipt.queue, once); !allowed) return allowed.error();
  if (request.method == "DELETE") {
    if (const auto none = expect_no_parameters(target); !none) return none.error();
    return finish_job(receipt, once);
  }
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"hold", "delay"}); !added) return added.error();
  const std::string* delay_text = parameters.find("delay");
  if ((delay_text == nullptr) == (parameters.find("hold") == nullptr)) {
    return Error{
        Errc::bad_request,
        "give either 'hold' to extend the hold, or 'delay' to give the job back; DELETE finishes it"};
  }
  if (delay_text == nullptr) {
    DKV_TRY(const auto hold, read_job_hold(parameters));
    return extend_hold(receipt, hold);
  }
  DKV_TRY(const auto delay, jobs::read_delay(*delay_text));
  return give_job_back(std::move(receipt), delay);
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
  if (!request.body.empty())
    return Error{Errc::bad_request, no_body_expected().message + "; put its parameters into the URL"};
  if (target.path.starts_with(kTakePrefix)) return read_take_request(backend, request, target);
  return read_receipt_request(backend, request, target);
}

}  // namespace dkv::http
