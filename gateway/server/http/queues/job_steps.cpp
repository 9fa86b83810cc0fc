#include "gateway/server/http/queues/job_steps.hpp"

#include <optional>

#include "gateway/common/queue/job_requests.hpp"
#include "gateway/server/http/kv/key_api.hpp"
#include "gateway/server/http/queues/take.hpp"

namespace dkv::http {

namespace {

void fill_with_step(rpc::Request& request, rpc::Request step) {
  request.operations = std::move(step.operations);
  request.atomic = step.atomic;
  request.client_id = step.client_id;
  request.owner = std::move(step.owner);
}

std::optional<Error> error_of_step(const rpc::Reply& reply) {
  if (const auto* error = std::get_if<Error>(&reply.body)) return *error;
  const OperationResult* failure = jobs::failure_in(std::get<std::vector<OperationResult>>(reply.body));
  if (failure == nullptr) return std::nullopt;
  return failure->code == Errc::condition_failed ? jobs::receipt_has_ended() : jobs::queue_error(*failure);
}

Answer answer_to_step(const rpc::Reply& reply) {
  const auto error = error_of_step(reply);
  return error ? answer_to(*error) : Answer{204, "", "", {}};
}

class AddJob final : public KeyRequest {
 public:
  AddJob(KeyRequest put, jobs::Queue queue, jobs::JobPath job, std::string_view idempotency_key)
      : KeyRequest(std::move(put)), queue_(std::move(queue)), job_(std::move(job)) {
    code = OpCode::put;
    forward = true;
    owned->key = queue_.key(job_);
    if (once) id_key_ = queue_.id_key(idempotency_key, 0, owned->value);
  }

  void fill(rpc::Request& request) const override {
    if (id_key_.empty()) return KeyRequest::fill(request);
    jobs::RequestBuilder naming(false);
    jobs::add_naming(naming, id_key_, job_);
    fill_with_step(request, std::move(naming.request));
  }

  bool prepare_next_attempt(rpc::Reply& reply) override {
    if (std::exchange(id_key_, {}).empty()) return false;
    const auto stored = jobs::stored_name(results_of(reply.body, jobs::kNamingOperations), job_);
    if (!stored) {
      reply.body = stored.error();
      return false;
    }
    job_ = *stored;
    owned->key = queue_.key(job_);
    return true;
  }

  Answer finish(KeyApi&, rpc::Reply& reply) const override {
    if (const auto error = error_of_step(reply)) return answer_to(*error);
    Answer answer = plain(201, jobs::id_of(job_.name));
    answer.headers.add("X-Job-Id", jobs::id_of(job_.name));
    return answer;
  }

 private:
  const jobs::Queue queue_;
  jobs::JobPath job_;
  std::string id_key_;  // until the name is stored
};

class TakeJob final : public KeyRequest {
 public:
  Answer finish(KeyApi&, rpc::Reply& reply) const override {
    auto& outcome = waiting->take->outcome;
    if (const auto* error = std::get_if<Error>(&reply.body);
        !outcome && error != nullptr && error->code == Errc::unknown_outcome)
      return answer_to(Error{Errc::unavailable,
                             "the queue's shard is slow or refuses writes; retry, or see 'distrikv status'"});
    if (!outcome || !outcome->job) return answer_to_step(reply);
    jobs::TakenJob& job = *outcome->job;
    Answer answer{200, "", std::move(job.record.value), {}};
    answer.headers.add("X-Receipt", job.receipt.text());
    answer.headers.add("X-Job-Id", jobs::id_of(job.receipt.job.name));
    answer.headers.add("X-Try", std::to_string(job.try_number));
    describe_value(job.record, answer);
    return answer;
  }
};

/// One atomic batch.
class JobStep : public KeyRequest {
 public:
  explicit JobStep(rpc::Request step) { set_step(std::move(step)); }

  void fill(rpc::Request& request) const override {
    fill_with_step(request, step_);
    request.client_id = once.client_id;
    request.number = once.number;
  }
  Answer finish(KeyApi&, rpc::Reply& reply) const override { return answer_to_step(reply); }

 protected:
  /// The last operation stands for it, as in the log of slow requests.
  void set_step(rpc::Request step) {
    step_ = std::move(step);
    code = step_.operations.back().code;
    owned->key = step_.operations.back().key;
    forward = true;
  }

 private:
  rpc::Request step_;
};

/// A large job is read again with room, as in the GET of a key.
class GiveBack final : public JobStep {
 public:
  GiveBack(jobs::Receipt receipt, std::chrono::milliseconds delay)
      : JobStep(jobs::read_request(receipt.queue, receipt.job)),
        receipt_(std::move(receipt)),
        delay_(delay) {}

  void fill(rpc::Request& request) const override {
    JobStep::fill(request);
    if (code == OpCode::get && !has_room) request.operations[jobs::kJobResult].max_value_bytes = kSmallBytes;
  }

  bool prepare_next_attempt(rpc::Reply& reply) override {
    if (code != OpCode::get || error_of_step(reply)) return false;
    auto& results = std::get<std::vector<OperationResult>>(reply.body);
    OperationResult& job = results[jobs::kJobResult];
    const jobs::Tries tries = jobs::Tries::of(results[jobs::kTriesResult]);
    if (job.code != Errc::ok || tries.version != receipt_.tries_version) {
      reply.body = jobs::receipt_has_ended();
      return false;
    }
    if (job.omitted_bytes != 0) return false;
    set_step(jobs::give_back_request(receipt_, std::move(job), tries, delay_));
    once = new_once_id();  // so that the node repeats it after a failover
    return true;
  }

 private:
  const jobs::Receipt receipt_;
  const std::chrono::milliseconds delay_;
};

}  // namespace

std::unique_ptr<KeyRequest> add_job(KeyRequest put, jobs::Queue queue, jobs::JobPath job,
                                    std::string_view idempotency_key) {
  return std::make_unique<AddJob>(std::move(put), std::move(queue), std::move(job), idempotency_key);
}

std::unique_ptr<KeyRequest> take_job(std::shared_ptr<Waiting> waiting) {
  std::unique_ptr<KeyRequest> take = std::make_unique<TakeJob>();
  // The write grant that it needs while it waits.
  take->code = OpCode::put;
  take->owned->key = waiting->take->queue.base();
  take->waiting = std::move(waiting);
  return take;
}

std::unique_ptr<KeyRequest> finish_job(const jobs::Receipt& receipt, OnceId once) {
  jobs::RequestBuilder batch;
  jobs::add_finish(batch, receipt);
  std::unique_ptr<KeyRequest> finish = std::make_unique<JobStep>(std::move(batch.request));
  finish->once = once;
  finish->outlives_client = true;  // otherwise the job would run again
  return finish;
}

std::unique_ptr<KeyRequest> extend_hold(const jobs::Receipt& receipt, std::chrono::milliseconds hold) {
  std::unique_ptr<KeyRequest> extend = std::make_unique<JobStep>(jobs::extend_request(receipt, hold));
  extend->once = new_once_id();  // so that the node repeats it after a failover
  return extend;
}

std::unique_ptr<KeyRequest> give_job_back(jobs::Receipt receipt, std::chrono::milliseconds delay) {
  return std::make_unique<GiveBack>(std::move(receipt), delay);
}

}  // namespace dkv::http
