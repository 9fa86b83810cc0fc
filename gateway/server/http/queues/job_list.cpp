#include "gateway/server/http/queues/job_list.hpp"

#include <utility>

#include "gateway/common/json/value_writer.hpp"
#include "gateway/common/queue/job_requests.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/http/queues/job_by_id.hpp"
#include "gateway/server/http/queues/job_finder.hpp"
#include "gateway/server/http/queues/job_item.hpp"
#include "gateway/server/http/queues/queue_request.hpp"
#include "messages/try.hpp"

namespace dkv::http {

namespace {

constexpr std::size_t kDefaultJobsListed = 100;
constexpr std::size_t kUsualJobListBytes = 4096;

enum class JobListRoute : std::uint8_t { jobs, dead };

/// Writes one page. A JobFinder gives the names, and a batch then reads each job with its records.
class JobList {
 public:
  /// All arguments must outlive it.
  JobList(const Context& context, const Request& request, const jobs::Queue& queue,
          const JobSelection& selection, std::size_t preview_bytes)
      : context_(context),
        request_(request),
        queue_(queue),
        selection_(selection),
        preview_bytes_(preview_bytes) {}

  Result<Answer> run() && {
    const JobFinder finder(queue_scanner(context_, request_), queue_, selection_);
    std::optional<std::string> next = selection_.cursor.from;
    json_.open_array("items");
    do {
      DKV_TRY(FoundJobs found, finder.find(*next, selection_.limit - listed_));
      if (const auto written = write_jobs(found.jobs); !written) return written.error();
      next = std::move(found.next);
    } while (next && !is_page_complete());
    json_.close_array();
    if (next) write_cursor("cursor", *next);
    // A drop from this cursor on leaves the jobs that die later.
    if (selection_.order == JobSelection::Order::newest_first) write_cursor("as_of", "");
    return json_answer(std::move(json_).finish());
  }

 private:
  bool is_page_complete() const {
    return listed_ >= selection_.limit || bytes_ >= kScanPageBytes ||
           std::chrono::steady_clock::now() >= deadline_;
  }

  Result<void> write_jobs(const std::vector<jobs::JobPath>& found) {
    if (found.empty()) return {};
    jobs::RequestBuilder batch;
    for (const jobs::JobPath& job : found) JobItem::add_read(batch, queue_, job, preview_bytes_ != 0);
    DKV_TRY(const auto results, execute_in_queue(context_, request_, std::move(batch)));
    const std::size_t results_per_job = results.size() / found.size();
    for (std::size_t i = 0; i < found.size(); ++i) {
      const JobItem item(found[i], std::span(results).subspan(i * results_per_job, results_per_job));
      if (is_still_selected(item)) write_job(item);
    }
    return {};
  }

  /// Since the scan, the job may have been finished, moved, taken or released.
  bool is_still_selected(const JobItem& item) const {
    const bool wants_held = selection_.state == JobState::held;
    return item.exists() && item.is_held() == wants_held;
  }

  void write_job(const JobItem& item) {
    json_.open_object();
    bytes_ += item.write(json_, values_, preview_bytes_);
    json_.close_object();
    ++listed_;
  }

  void write_cursor(std::string_view field, const std::string& from) {
    json_.plain_text(field, JobCursor{from, selection_.cursor.began_at}.text());
  }

  const Context& context_;
  const Request& request_;
  const jobs::Queue& queue_;
  const JobSelection& selection_;
  const std::size_t preview_bytes_;
  const std::chrono::steady_clock::time_point deadline_ =
      std::chrono::steady_clock::now() + context_.options.call_timeout / 2;
  JsonWriter json_{kUsualJobListBytes};
  ValueWriter values_;
  std::size_t listed_ = 0;
  std::size_t bytes_ = 0;
};

Result<JobState> read_job_state(const std::string* text) {
  if (text == nullptr) return JobState::ready;
  for (const JobState state : {JobState::ready, JobState::held, JobState::delayed}) {
    if (*text == kJobStateNames.at(std::to_underlying(state))) return state;
  }
  return Error{Errc::bad_request,
               "the parameter 'state' must be ready, held or delayed; /v1/dead lists the dead jobs"};
}

Result<Answer> list_jobs(const Context& context, const Request& request, const Target& target,
                         JobListRoute route) {
  Parameters parameters;
  const auto added = route == JobListRoute::dead
                         ? parameters.add(target.query, {"limit", "cursor", "preview", "reverse"})
                         : parameters.add(target.query, {"state", "limit", "cursor", "preview"});
  if (!added) return added.error();
  DKV_TRY(const jobs::Queue queue, admitted_queue(context, request, OpCode::get));
  JobSelection selection{.state = JobState::dead};
  if (route == JobListRoute::jobs) {
    DKV_TRY(selection.state, read_job_state(parameters.find("state")));
  }
  DKV_TRY(selection.limit, read_whole_number(parameters, "limit", kMaxScanItems, kDefaultJobsListed));
  DKV_TRY(const std::size_t preview_bytes,
          read_whole_number(parameters, "preview", kMaxValueBytes, kMaxValueBytes, 0));
  DKV_TRY(const bool is_reversed, read_flag(parameters, "reverse"));
  if (is_reversed) selection.order = JobSelection::Order::newest_first;
  DKV_TRY(selection.cursor, JobCursor::read(parameters, queue_scanner(context, request), queue));
  return JobList(context, request, queue, selection, preview_bytes).run();
}

}  // namespace

Answer handle_list_jobs(const Context& context, const Request& request, const Target& target) {
  if (has_parameter(target.query, "id")) return handle_job_by_id(context, request, target);
  return answer_of_queue_scan(list_jobs(context, request, target, JobListRoute::jobs));
}

Answer handle_list_dead_jobs(const Context& context, const Request& request, const Target& target) {
  return answer_of_queue_scan(list_jobs(context, request, target, JobListRoute::dead));
}

}  // namespace dkv::http
