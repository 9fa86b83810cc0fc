#include "gateway/server/http/queues/job_steps.hpp"

#include <optional>

#include "gateway/common/json/value_writer.hpp"
#include "gateway/server/http/kv/key_api.hpp"
#include "gateway/server/http/queues/queue_request.hpp"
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

Answer answer_with_job(jobs::TakenJob& job) {
  Answer answer{200, "", std::move(job.record.value), {}};
  answer.headers.add("X-Receipt", job.receipt.text());
  answer.headers.add("X-Job-Id", jobs::id_of(job.receipt.job.name));
  answer.headers.add("X-Try", std::to_string(job.try_number()));
  describe_value(job.record, answer);
  return answer;
}

Answer answer_with_jobs(const jobs::TakerGroup::Outcome& outcome, bool is_raw) {
  constexpr std::size_t kUsualBytesBesideJob = 200;
  std::size_t bytes = kUsualBytesBesideJob + 4 * outcome.finished.size();
  for (const jobs::TakenJob& job : outcome.jobs) bytes += job.record.value.size() + kUsualBytesBesideJob;
  JsonWriter json(bytes);
  ValueWriter values;
  json.open_array("finished");
  for (const bool is_finished : outcome.finished) json.number(is_finished ? 204 : 412);
  json.close_array();
  json.open_array("jobs");
  for (const jobs::TakenJob& job : outcome.jobs) {
    json.open_object();
    json.plain_text("id", jobs::id_of(job.receipt.job.name));
    json.plain_text("receipt", job.receipt.text());
    json.number("try", job.try_number());
    is_raw ? json.number("size", job.record.value.size()) : values.write(json, job.record.value);
    if (job.record.content_type) json.text("content_type", *job.record.content_type);
    json.close_object();
  }
  json.close_array();
  Answer answer = json_answer(std::move(json).finish());
  if (!is_raw) return answer;
  answer.content_type = kUntypedValue;
  for (const jobs::TakenJob& job : outcome.jobs) answer.body += job.record.value;
  return answer;
}

class TakeJob final : public KeyRequest {
 public:
  Answer finish(KeyApi&, rpc::Reply& reply) const override {
    Take& take = *waiting->take;
    if (take.outcome && !take.outcome->error) {
      if (take.has_count) return answer_with_jobs(*take.outcome, take.is_raw);
      return take.outcome->jobs.empty() ? Answer{204, "", "", {}}
                                        : answer_with_job(take.outcome->jobs.front());
    }
    if (const auto* error = std::get_if<Error>(&reply.body);
        !take.has_receipts && error != nullptr && error->code == Errc::unknown_outcome)
      return answer_to(Error{Errc::unavailable,
                             "the queue's shard is slow or refuses writes; retry, or see 'distrikv status'"});
    return answer_to_step(reply);
  }
};

/// One atomic batch.
class JobStep : public KeyRequest {
 public:
  void fill(rpc::Request& request) const override {
    fill_with_step(request, step_);
    request.client_id = once.client_id;
    request.number = once.number;
  }
  Answer finish(KeyApi&, rpc::Reply& reply) const override { return answer_to_step(reply); }

  /// The last operation stands for it, as in the log of slow requests.
  void set_step(jobs::RequestBuilder step) {
    step_ = std::move(step.request);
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
  GiveBack(jobs::Receipt receipt, jobs::GivingBack how) : receipt_(std::move(receipt)), how_(std::move(how)) {
    begin_with_read();
  }

  void fill(rpc::Request& request) const override {
    JobStep::fill(request);
    if (code == OpCode::get && !has_room) request.operations[jobs::kJobResult].max_value_bytes = kSmallBytes;
  }

  bool prepare_next_attempt(rpc::Reply& reply) override {
    if (const auto error = error_of_step(reply)) {
      const bool can_shrink =
          how_.kind == jobs::GivingBack::Kind::set_aside && how_.error.size() > jobs::kShortJobErrorBytes;
      if (error->code != Errc::disk_full || !can_shrink) return false;
      how_.error.resize(preview_of(how_.error, jobs::kShortJobErrorBytes).size());
      begin_with_read();
      return true;
    }
    if (code != OpCode::get) return false;
    auto& results = std::get<std::vector<OperationResult>>(reply.body);
    OperationResult& job = results[jobs::kJobResult];
    const jobs::Tries tries = jobs::Tries::of(results[jobs::kTriesResult]);
    if (tries.version != receipt_.tries_version) {
      reply.body = jobs::receipt_has_ended();
      return false;
    }
    if (job.omitted_bytes != 0) return false;
    was_deleted_ = job.code != Errc::ok;
    jobs::RequestBuilder batch;
    was_deleted_ ? jobs::add_finish(batch, receipt_)
                 : jobs::add_give_back(batch, receipt_, std::move(job), tries, how_);
    set_step(std::move(batch));
    once = new_once_id();  // so that the node repeats it after a failover
    return true;
  }

  Answer finish(KeyApi&, rpc::Reply& reply) const override {
    return was_deleted_ && !error_of_step(reply) ? answer_to(jobs::receipt_has_ended())
                                                 : answer_to_step(reply);
  }

 private:
  void begin_with_read() {
    jobs::RequestBuilder batch;
    jobs::add_read(batch, receipt_.queue, receipt_.job);
    set_step(std::move(batch));
    once = {};
  }

  const jobs::Receipt receipt_;
  jobs::GivingBack how_;
  bool was_deleted_ = false;  // the job's key, so only its tries and its hold are left to delete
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
  take->outlives_client = waiting->take->has_receipts;
  take->waiting = std::move(waiting);
  return take;
}

std::unique_ptr<KeyRequest> finish_job(const jobs::Receipt& receipt, OnceId once) {
  jobs::RequestBuilder batch;
  jobs::add_finish(batch, receipt);
  auto finish = std::make_unique<JobStep>();
  finish->set_step(std::move(batch));
  finish->once = once;
  finish->outlives_client = true;  // otherwise the job would run again
  return finish;
}

std::unique_ptr<KeyRequest> extend_hold(const jobs::Receipt& receipt, std::chrono::milliseconds hold,
                                        std::string_view worker) {
  jobs::RequestBuilder batch;
  jobs::add_extension(batch, receipt, hold, worker);
  auto extend = std::make_unique<JobStep>();
  extend->set_step(std::move(batch));
  extend->once = new_once_id();  // so that the node repeats it after a failover
  return extend;
}

std::unique_ptr<KeyRequest> give_job_back(jobs::Receipt receipt, jobs::GivingBack how) {
  return std::make_unique<GiveBack>(std::move(receipt), std::move(how));
}

}  // namespace dkv::http
