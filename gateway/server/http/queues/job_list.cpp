#include "gateway/server/http/queues/job_list.hpp"

#include <algorithm>

#include "gateway/common/json/value_writer.hpp"
#include "gateway/common/queue/job_requests.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/http/queues/job_by_id.hpp"
#include "gateway/server/http/queues/job_item.hpp"
#include "gateway/server/http/queues/queue_request.hpp"
#include "messages/try.hpp"

namespace dkv::http {

namespace {

constexpr std::size_t kDefaultJobsListed = 100;
constexpr std::size_t kUsualJobListBytes = 4096;

Result<JobState> read_job_state(const std::string* text) {
  if (text == nullptr || *text == "ready") return JobState::ready;
  if (*text == "held") return JobState::held;
  if (*text == "delayed") return JobState::delayed;
  return Error{Errc::bad_request,
               "the parameter 'state' must be ready, held or delayed; /v1/dead lists the dead jobs"};
}

/// Scans find the names, and a batch then reads each job with its records. The page ends at its limit, at
/// about kScanPageBytes, or after half of the call timeout.
class JobList {
 public:
  struct Asked {
    JobState state = JobState::ready;
    std::size_t limit = 0;
    std::size_t preview_bytes = 0;
    JobCursor cursor{};
    bool is_reversed = false;  // only for dead jobs
  };

  /// The first three must outlive it.
  JobList(const Context& context, const Request& request, const jobs::Queue& queue, Asked asked)
      : context_(context),
        request_(request),
        queue_(queue),
        asked_(std::move(asked)),
        next_(asked_.cursor.from) {}

  Result<Answer> run() && {
    const auto until = std::chrono::steady_clock::now() + context_.options.call_timeout / 2;
    json_.open_array("items");
    do {
      DKV_TRY(const std::vector<Found> found, asked_.is_reversed ? find_newest_dead_jobs() : find_jobs());
      if (const auto written = write_jobs(found); !written) return written.error();
    } while (next_ && listed_ < asked_.limit && bytes_ < kScanPageBytes &&
             std::chrono::steady_clock::now() < until);
    json_.close_array();
    if (next_) json_.plain_text("cursor", JobCursor{*next_, asked_.cursor.began_at}.text());
    if (asked_.is_reversed) json_.plain_text("as_of", JobCursor{"", asked_.cursor.began_at}.text());
    return json_answer(std::move(json_).finish());
  }

 private:
  struct Found {
    jobs::JobPath job;
    std::size_t bytes = 0;
  };

  /// Whether a batch that reads so many jobs and bytes may read no more.
  bool is_full(std::size_t count, std::size_t bytes) const {
    return listed_ + count == asked_.limit || count == JobItem::kMaxPerBatch || bytes >= kScanPageBytes;
  }

  /// Returns as many as one batch may read, in the order of their names, and moves next_ behind them.
  Result<std::vector<Found>> find_jobs() {
    std::vector<Found> found;
    DKV_TRY(const auto from, first_possible_name(*std::exchange(next_, std::nullopt)));
    if (!from) return found;
    const JobState state = asked_.state;
    for (const jobs::Folder folder : {jobs::Folder::ready, jobs::Folder::later, jobs::Folder::dead}) {
      if ((folder == jobs::Folder::dead) != (state == JobState::dead)) continue;
      if (folder == jobs::Folder::ready && state == JobState::delayed) continue;
      if (const auto added = add_page(folder, *from, found); !added) return added.error();
    }
    std::ranges::sort(found, {}, [](const Found& one) -> const std::string& { return one.job.name; });
    std::size_t count = 0;
    for (std::size_t bytes = 0; count < found.size() && (!next_ || found[count].job.name < *next_); ++count) {
      if (is_full(count, bytes)) {
        next_ = found[count].job.name;
        break;
      }
      bytes += found[count].bytes + (state == JobState::dead ? jobs::kMaxJobErrorBytes : 0);
    }
    found.resize(count);
    return found;
  }

  /// The same backwards. Here next_ is the last name that has been looked at, and empty at the start.
  Result<std::vector<Found>> find_newest_dead_jobs() {
    ScanOptions options = jobs::keys_in(queue_, jobs::Folder::dead, "", asked_.limit);
    options.reverse = options.with_sizes = true;
    if (!next_->empty()) options.end = options.prefix + *next_;
    DKV_TRY(const ScanResult page, scan_(options));
    std::vector<Found> found;
    std::size_t bytes = 0;
    for (const rpc::ScanItem& item : page.items) {
      if (is_full(found.size(), bytes)) return found;
      next_ = item.key.substr(options.prefix.size());
      if (!jobs::is_job_name(*next_) || !asked_.cursor.covers(item.version)) continue;
      found.push_back({{jobs::Folder::dead, *next_}});
      bytes += static_cast<std::size_t>(parse_counter(item.value).value_or(0)) + jobs::kMaxJobErrorBytes;
    }
    const bool has_more = page.cursor.size() > options.prefix.size();
    next_ = has_more ? std::optional(page.cursor.substr(options.prefix.size())) : std::nullopt;
    return found;
  }

  /// Passes over the due jobs before the delayed ones, and the ready jobs between held ones. Nothing: none is
  /// left.
  Result<std::optional<std::string>> first_possible_name(std::string from) const {
    if (asked_.state == JobState::delayed) from = std::max(from, jobs::job_name(now_us_ + 1, ""));
    if (asked_.state != JobState::held) return std::optional(std::move(from));
    const ScanOptions holds = jobs::keys_in(queue_, jobs::Folder::holds, from, 1);
    DKV_TRY(const ScanResult page, scan_(holds));
    const std::string& key = page.items.empty() ? page.cursor : page.items.front().key;
    return key.empty() ? std::nullopt : std::optional(key.substr(holds.prefix.size()));
  }

  /// Lowers next_ to where the folder's page ends.
  Result<void> add_page(jobs::Folder folder, const std::string& from, std::vector<Found>& found) {
    const bool wants_due = asked_.state == JobState::ready || asked_.state == JobState::held;
    DKV_TRY(jobs::JobPage page,
            jobs::read_job_page(scan_, queue_, {folder, from, kMaxScanItems, wants_due ? now_us_ : 0}));
    for (jobs::JobPage::Job& job : page.jobs) {
      if (wants_due && !job.is_due) return {};
      if (asked_.cursor.covers(job.version) && job.is_held == (asked_.state == JobState::held))
        found.push_back({{folder, std::move(job.name)}, job.bytes});
    }
    if (page.next && (!next_ || *page.next < *next_)) next_ = std::move(page.next);
    return {};
  }

  Result<void> write_jobs(const std::vector<Found>& found) {
    if (found.empty()) return {};
    jobs::RequestBuilder batch;
    for (const Found& one : found) JobItem::add_read(batch, queue_, one.job, asked_.preview_bytes != 0);
    DKV_TRY(const auto results, execute_in_queue(context_, request_, std::move(batch)));
    const std::size_t each = results.size() / found.size();
    for (std::size_t i = 0; i < found.size(); ++i)
      write_job({found[i].job, std::span(results).subspan(i * each, each)});
    return {};
  }

  /// Skips a job that has changed its state since the scan.
  void write_job(const JobItem& item) {
    if (!item.exists() || item.is_held() != (asked_.state == JobState::held)) return;
    json_.open_object();
    bytes_ += item.write(json_, values_, asked_.preview_bytes);
    json_.close_object();
    ++listed_;
  }

  const Context& context_;
  const Request& request_;
  const jobs::Queue& queue_;
  const Asked asked_;
  const jobs::Scanner scan_ = queue_scanner(context_, request_);
  const std::uint64_t now_us_ = jobs::now_us();
  std::optional<std::string> next_;  // the first name that has not been looked at; nothing: all have
  JsonWriter json_{kUsualJobListBytes};
  ValueWriter values_;
  std::size_t listed_ = 0;
  std::size_t bytes_ = 0;
};

Result<Answer> list_jobs(const Context& context, const Request& request, const Target& target, bool is_dead) {
  Parameters parameters;
  const auto added = is_dead ? parameters.add(target.query, {"limit", "cursor", "preview", "reverse"})
                             : parameters.add(target.query, {"state", "limit", "cursor", "preview"});
  if (!added) return added.error();
  DKV_TRY(const jobs::Queue queue, admitted_queue(context, request, OpCode::get));
  JobList::Asked asked;
  DKV_TRY(asked.state, is_dead ? JobState::dead : read_job_state(parameters.find("state")));
  DKV_TRY(asked.limit, read_whole_number(parameters, "limit", kMaxScanItems, kDefaultJobsListed));
  DKV_TRY(asked.preview_bytes, read_whole_number(parameters, "preview", kMaxValueBytes, kMaxValueBytes, 0));
  DKV_TRY(asked.is_reversed, read_flag(parameters, "reverse"));
  DKV_TRY(asked.cursor, JobCursor::read(parameters, queue_scanner(context, request), queue));
  return JobList(context, request, queue, std::move(asked)).run();
}

}  // namespace

Answer handle_list_jobs(const Context& context, const Request& request, const Target& target) {
  if (has_parameter(target.query, "id")) return handle_job_by_id(context, request, target);
  return answer_of_queue_scan(list_jobs(context, request, target, false));
}

Answer handle_list_dead_jobs(const Context& context, const Request& request, const Target& target) {
  return answer_of_queue_scan(list_jobs(context, request, target, true));
}

}  // namespace dkv::http
