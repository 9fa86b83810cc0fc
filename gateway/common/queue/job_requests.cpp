#include "gateway/common/queue/job_requests.hpp"

#include <algorithm>

#include "gateway/text/utf8_prefix.hpp"
#include "messages/once.hpp"

namespace dkv::jobs {

namespace {

/// Longer than a primary keeps the outcome of an idempotent write.
constexpr Ttl kStoredNameTtl{Ttl::Kind::limited, std::uint64_t{15} * 60 * 1000};
constexpr Condition kIfMissing{Condition::Kind::missing};
/// A take must not fail at a full quota. With such an error, a dead job is no larger than a held one can be.
constexpr std::size_t kMaxCauseOfDeathBytes = 240;

Condition if_unchanged(Position version) {
  return version == Position{} ? kIfMissing : Condition{Condition::Kind::version, version};
}

Ttl ttl_of_hold(std::chrono::milliseconds hold) {
  return {Ttl::Kind::limited, static_cast<std::uint64_t>(hold.count())};
}

void put_job(RequestBuilder& batch, std::string key, OperationResult read) {
  const std::string_view type = read.content_type ? batch.keep(*read.content_type) : std::string_view();
  batch.put(std::move(key), std::move(read.value)).content_type = type;
}

void put_tries(RequestBuilder& batch, std::string key, std::uint64_t count, const std::string& error_type,
               Condition condition = {}) {
  const std::string_view type = error_type.empty() ? std::string_view() : batch.keep(error_type);
  batch.put(std::move(key), std::to_string(count), condition).content_type = type;
}

/// cause_of_death() relies on the order of the puts.
void put_waiting_job(RequestBuilder& batch, const Queue& queue, const JobPath& job, OperationResult read,
                     const Tries& tries) {
  put_job(batch, queue.key(job), std::move(read));
  if (tries.count > 0) put_tries(batch, queue.key(Folder::tries, job.name), tries.count, tries.error_type);
}

/// A give-back writes the tries right after the job, and their content type between them. A claim writes a
/// hold before both.
std::string cause_of_death(const OperationResult& job, const Tries& tries) {
  const std::string error = tries.error();
  if (tries.version == Position{job.version.epoch, Seq{job.version.seq.value + (error.empty() ? 1 : 2)}})
    return error.empty() ? "the job was given back, and had no tries left" : error;
  const std::string cause = "the hold of the last try ended: its worker crashed, froze or lost the cluster";
  return error.empty() ? cause : cause + "\nearlier: " + error;
}

/// Returns the put of the error.
Operation& put_dead_job(RequestBuilder& batch, const Queue& queue, const JobPath& job, OperationResult read,
                        const Tries& tries, std::string_view error) {
  put_job(batch, queue.key(Folder::dead, job.name), std::move(read));
  return batch.put(queue.key(Folder::errors, job.name),
                   Death{now_us(), tries.count, std::string(error)}.text());
}

}  // namespace

RequestBuilder::RequestBuilder(bool is_atomic) {
  request.atomic = is_atomic;
  request.owner = bytes_;
}

Operation& RequestBuilder::add(OpCode code, std::string key, Condition condition) {
  return request.operations.emplace_back(Operation{code, keep(std::move(key)), {}, false, condition});
}

Operation& RequestBuilder::put(std::string key, std::string value, Condition condition) {
  Operation& operation = add(OpCode::put, std::move(key), condition);
  operation.value = keep(std::move(value));
  operation.uses_quota_reserve = true;
  return operation;
}

Tries Tries::of(const OperationResult& read) {
  if (read.code != Errc::ok) return {};
  const std::int64_t count = parse_counter(read.value).value_or(0);
  const bool has_error = read.content_type && !error_in_type(*read.content_type).empty();
  return {static_cast<std::uint64_t>(std::max<std::int64_t>(count, 0)), read.version,
          has_error ? *read.content_type : std::string()};
}

void add_claim_of(RequestBuilder& batch, const Queue& queue, const JobPath& job, const Tries& tries,
                  std::chrono::milliseconds hold, std::string_view worker) {
  batch.add(OpCode::get, queue.key(job)).tells_type = true;
  batch.add(OpCode::check, queue.key(job), {Condition::Kind::exists});
  batch.put(queue.key(Folder::holds, job.name), std::string(worker), kIfMissing).ttl = ttl_of_hold(hold);
  put_tries(batch, queue.key(Folder::tries, job.name), tries.count + 1, tries.error_type,
            if_unchanged(tries.version));
}

void add_release(RequestBuilder& batch, const Receipt& receipt, const Tries& earlier) {
  const Condition is_newest{Condition::Kind::version, receipt.tries_version};
  const std::string tries_key = receipt.queue.key(Folder::tries, receipt.job.name);
  if (earlier.count == 0) {
    batch.add(OpCode::remove, tries_key, is_newest);
  } else {
    put_tries(batch, tries_key, earlier.count, earlier.error_type, is_newest);
  }
  batch.add(OpCode::remove, receipt.queue.key(Folder::holds, receipt.job.name));
}

void add_read(RequestBuilder& batch, const Queue& queue, const JobPath& job) {
  batch.add(OpCode::get, queue.key(job)).tells_type = true;
  batch.add(OpCode::get, queue.key(Folder::tries, job.name)).tells_type = true;
}

void add_set_aside(RequestBuilder& batch, const Queue& queue, const JobPath& job, OperationResult read,
                   const Tries& tries) {
  batch.add(OpCode::check, queue.key(Folder::holds, job.name), kIfMissing);
  batch.add(OpCode::remove, queue.key(Folder::tries, job.name), if_unchanged(tries.version));
  batch.add(OpCode::remove, queue.key(job), if_unchanged(read.version));
  const std::string cause = cause_of_death(read, tries);
  put_dead_job(batch, queue, job, std::move(read), tries, utf8_prefix(cause, kMaxCauseOfDeathBytes));
}

void add_cancel(RequestBuilder& batch, const Queue& queue, const JobPath& job, Position version) {
  if (job.is_queued()) batch.add(OpCode::check, queue.key(Folder::holds, job.name), kIfMissing);
  batch.add(OpCode::remove, queue.key(job), if_unchanged(version));
  batch.add(OpCode::remove, queue.key(job.is_queued() ? Folder::tries : Folder::errors, job.name));
}

void add_start(RequestBuilder& batch, const Queue& queue, const JobPath& job, OperationResult read,
               const Tries& tries) {
  batch.add(OpCode::check, queue.key(Folder::tries, job.name), if_unchanged(tries.version));
  add_cancel(batch, queue, job, read.version);
  put_waiting_job(batch, queue, JobPath::make({}, id_of(job.name)), std::move(read), tries);
}

void add_give_back(RequestBuilder& batch, const Receipt& receipt, OperationResult read, Tries tries,
                   const GivingBack& how) {
  const Queue& queue = receipt.queue;
  add_finish(batch, receipt);
  if (how.kind == GivingBack::Kind::set_aside) {
    put_dead_job(batch, queue, receipt.job, std::move(read), tries, how.error).uses_quota_reserve =
        how.error.size() <= kShortJobErrorBytes;
    return;
  }
  if (how.kind == GivingBack::Kind::snooze && tries.count > 0) --tries.count;
  if (std::string type = type_of_error(how.error); !type.empty()) tries.error_type = std::move(type);
  put_waiting_job(batch, queue, JobPath::make(how.delay, id_of(receipt.job.name)), std::move(read), tries);
}

void add_extension(RequestBuilder& batch, const Receipt& receipt, std::chrono::milliseconds hold,
                   std::string_view worker) {
  batch.add(OpCode::check, receipt.queue.key(Folder::tries, receipt.job.name),
            {Condition::Kind::version, receipt.tries_version});
  batch.put(receipt.queue.key(Folder::holds, receipt.job.name), std::string(worker)).ttl = ttl_of_hold(hold);
}

void add_finish(RequestBuilder& batch, const Receipt& receipt) {
  batch.add(OpCode::remove, receipt.queue.key(Folder::tries, receipt.job.name),
            {Condition::Kind::version, receipt.tries_version});
  batch.add(OpCode::remove, receipt.queue.key(Folder::holds, receipt.job.name));
  batch.add(OpCode::remove, receipt.queue.key(receipt.job));
}

void add_drop(RequestBuilder& batch, const Queue& queue, const rpc::ScanItem& dead) {
  add_cancel(batch, queue, {Folder::dead, dead.key.substr(queue.key(Folder::dead).size())}, dead.version);
}

void add_revival(RequestBuilder& batch, const Queue& queue, rpc::ScanItem dead) {
  add_drop(batch, queue, dead);
  const std::string name = job_name(rising_now_us(), id_of(dead.key.substr(queue.key(Folder::dead).size())));
  const std::string_view type = batch.keep(std::move(dead.content_type));
  batch.put(queue.key(Folder::ready, name), std::move(dead.value)).content_type = type;
}

void add_naming(RequestBuilder& batch, std::string id_key, const JobPath& job) {
  Operation& put = batch.add(OpCode::put, id_key, kIfMissing);
  put.value = batch.keep(job.text());
  put.ttl = kStoredNameTtl;
  batch.add(OpCode::get, std::move(id_key));
  std::vector<Operation>& all = batch.request.operations;
  if (batch.request.client_id == 0) {
    const OnceId once = OnceId::of(job.name);
    batch.request.client_id = once.client_id;
    all.front().number = once.number;
  }
  for (std::size_t i = all.size() - kNamingOperations; i < all.size(); ++i)
    all[i].number = all.front().number + i;
}

Result<JobPath> stored_name(std::span<const OperationResult> results, const JobPath& proposed) {
  const OperationResult& put = results[0];
  const OperationResult& get = results[1];
  if (put.code == Errc::ok) return proposed;
  if (get.code == Errc::ok) {
    if (auto job = JobPath::parse(get.value); job && job->is_queued()) return std::move(*job);
    return Error{Errc::reused,
                 "the queue's record of this Idempotency-Key is not a job's name; use another key"};
  }
  if (put.code != Errc::condition_failed && put.code != Errc::unknown_outcome)
    return Error{put.code, put.message};
  return Error{Errc::unavailable, "the queue's shard did not answer; retry with the same Idempotency-Key"};
}

const OperationResult* failure_in(std::span<const OperationResult> results) {
  for (const OperationResult& result : results) {
    if (!is_answer(result.code) && result.code != Errc::aborted) return &result;
  }
  return nullptr;
}

Error receipt_has_ended() {
  return {Errc::condition_failed,
          "the receipt has ended: the job was finished, cancelled, given back, set aside or taken again"};
}

Error queue_error(const OperationResult& failure) { return {failure.code, failure.message}; }

}  // namespace dkv::jobs
