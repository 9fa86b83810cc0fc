#include "gateway/server/http/queues/job_by_id.hpp"

#include <utility>

#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/http/kv/waiting.hpp"
#include "gateway/server/http/queues/job_item.hpp"
#include "gateway/server/http/queues/job_search.hpp"
#include "gateway/server/http/queues/queue_request.hpp"
#include "messages/try.hpp"

namespace dkv::http {

namespace {

constexpr std::size_t kUsualJobJsonBytes = 512;

Answer answer_with_item(const JobItem& item, JobState state, std::size_t preview_bytes) {
  JsonWriter json(kUsualJobJsonBytes);
  ValueWriter values;
  json.plain_text("state", kJobStateNames.at(std::to_underlying(state)));
  item.write(json, values, preview_bytes);
  return json_answer(std::move(json).finish());
}

/// The client gets it only if the request is not repeated, as when the node stops.
Answer unfinished_job_search() {
  Answer answer = answer_to(Error{Errc::unavailable, "the search for the job has not finished; retry"});
  answer.may_repeat = answer.has_progressed = true;
  return answer;
}

class JobById {
 public:
  /// All arguments must outlive it.
  JobById(const Context& context, const Request& request, const jobs::Queue& queue, std::size_t preview_bytes)
      : context_(context), request_(request), queue_(queue), preview_bytes_(preview_bytes) {}

  Result<Answer> run(JobSearch& search) const {
    DKV_TRY(const auto job, search.advance(queue_scanner(context_, request_), *context_.job_moves,
                                           context_.options.call_timeout / 2));
    if (!job) return unfinished_job_search();
    jobs::RequestBuilder batch;
    JobItem::add_read(batch, queue_, *job, request_.is_read() ? preview_bytes_ != 0 : !cancels());
    DKV_TRY(auto read, execute_in_queue(context_, request_, std::move(batch)));
    const JobItem item(*job, read);
    if (!item.exists()) {
      search.note_gone();
      return unfinished_job_search();
    }
    const JobState state = item.state(jobs::now_us());
    return request_.is_read() ? answer_with_item(item, state, preview_bytes_) : change(*job, state, read);
  }

 private:
  bool cancels() const { return request_.method == "DELETE"; }

  Result<Answer> change(const jobs::JobPath& job, JobState state, std::span<OperationResult> read) const {
    const Answer done{204, "", "", {}};
    if (state == JobState::held)
      return error_answer(409, "job_held", "a worker holds the job; nothing was changed");
    jobs::RequestBuilder batch;
    OperationResult& record = read[jobs::kJobResult];
    if (cancels()) {
      jobs::add_cancel(batch, queue_, job, record.version);
    } else if (state == JobState::delayed) {
      jobs::add_start(batch, queue_, job, std::move(record), jobs::Tries::of(read[jobs::kTriesResult]));
    } else {
      return state == JobState::ready ? done : error_answer(409, "job_dead", "the job is dead; revive it");
    }
    const OnceId once = new_once_id();  // so that the node repeats it after a failover
    batch.request.client_id = once.client_id;
    batch.request.number = once.number;
    const auto written = execute_in_queue(context_, request_, std::move(batch));
    if (written) return done;
    if (written.error().code == Errc::condition_failed) return unfinished_job_search();
    return written.error();
  }

  const Context& context_;
  const Request& request_;
  const jobs::Queue& queue_;
  const std::size_t preview_bytes_;
};

Result<Answer> serve_job_by_id(const Context& context, const Request& request, const Target& target) {
  Parameters parameters;
  // Generated clients send the defaults of the list's parameters too.
  const auto added = request.is_read() ? parameters.add(target.query, {"id", "preview", "state", "limit"})
                                       : parameters.add(target.query, {"id"});
  if (!added) return added.error();
  const std::string* id = parameters.find("id");
  if (id == nullptr || !jobs::is_job_id(*id)) return bad_job_id();
  if (!request.is_read() && request.fields.idempotency_key)
    return Error{Errc::bad_request, "a cancel or a start does not accept Idempotency-Key"};
  DKV_TRY(const auto preview, read_whole_number(parameters, "preview", kMaxValueBytes, kMaxValueBytes, 0));
  DKV_TRY(const auto queue, admitted_queue(context, request, request.is_read() ? OpCode::get : OpCode::put));
  auto search = request.kept<JobSearch>();
  if (!search) search = request.keep(std::make_shared<JobSearch>(queue, *id));
  return JobById(context, request, queue, preview).run(*search);
}

}  // namespace

Answer handle_job_by_id(const Context& context, const Request& request, const Target& target) {
  return answer_of_queue_scan(serve_job_by_id(context, request, target));
}

}  // namespace dkv::http
