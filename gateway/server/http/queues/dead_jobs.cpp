#include "gateway/server/http/queues/dead_jobs.hpp"

#include <algorithm>
#include <fmt/core.h>

#include "gateway/common/json/json_writer.hpp"
#include "gateway/common/queue/job_requests.hpp"
#include "gateway/server/http/protocol/released_clients.hpp"
#include "gateway/server/http/queues/queue_request.hpp"
#include "messages/try.hpp"

namespace dkv::http {

namespace {

constexpr std::size_t kDeadJobsChangeJsonBytes = 256;
/// A revival takes up to four operations, with its content type.
static_assert(4 * kMaxScanItems <= kMaxOperations);
/// A request without a cursor works in parts of this length. Between them, it stops if its client has left.
constexpr std::chrono::seconds kDeadJobsPartTime{1};

/// Kept between the parts of a request.
struct DeadJobsProgress {
  JobCursor cursor;  // after find_last(), it has a `last` until all is done
  std::uint64_t changed = 0;
};

/// Revives or drops dead jobs, each page in one atomic batch. It leaves those that have died since it
/// began, because a revived job may die again at once.
class DeadJobsChange {
 public:
  /// A null `id` means all jobs. All arguments must outlive it.
  DeadJobsChange(const Context& context, const Request& request, const jobs::Queue& queue,
                 const std::string* id, DeadJobsProgress& progress)
      : context_(context),
        request_(request),
        queue_(queue),
        id_(id),
        cursor_(progress.cursor),
        changed_(progress.changed) {}

  /// `takes_cursor`: it may succeed before it is done.
  Result<Answer> run(bool takes_cursor) {
    if (const auto found = find_last(); !found) return found.error();
    const auto until = takes_cursor ? deadline() : std::chrono::steady_clock::now() + kDeadJobsPartTime;
    while (!is_done()) {
      const auto changed = change_page();
      if (!changed && changed_ == 0) return changed.error();
      if (!takes_cursor && !changed) return unfinished(changed.error());
      // The next request meets the error again.
      if (!changed || std::chrono::steady_clock::now() >= until) break;
    }
    if (!is_done() && !takes_cursor) return end_of_part();
    if (is_done() && id_ != nullptr && changed_ == 0)
      return Error{Errc::not_found, "the queue has no dead job with this id"};
    if (is_done() && id_ == nullptr) {
      if (const auto swept = delete_orphaned_errors(); !swept && changed_ == 0) return swept.error();
    }
    JsonWriter json(kDeadJobsChangeJsonBytes);
    json.number(request_.method == "POST" ? "revived" : "deleted", changed_);
    if (!is_done()) json.plain_text("cursor", cursor_.text());
    return json_answer(std::move(json).finish());
  }

 private:
  bool is_done() const { return cursor_.last.empty(); }
  std::chrono::steady_clock::time_point deadline() const {
    return std::chrono::steady_clock::now() + context_.options.call_timeout / 2;
  }

  /// The client gets this only if the request is not repeated, as when the node stops.
  Answer end_of_part() const {
    Answer answer = answer_to(unfinished({Errc::unavailable, "the request has not finished"}));
    answer.may_repeat = answer.has_progressed = true;
    return answer;
  }

  /// The codes of a refusal would say that nothing was written.
  Error unfinished(const Error& why) const {
    const bool is_refusal =
        why.code == Errc::unavailable || why.code == Errc::overloaded || why.code == Errc::repeat;
    return {is_refusal ? Errc::unknown_outcome : why.code,
            fmt::format("{}; {} jobs were done before that. Repeat the request to continue", why.message,
                        changed_)};
  }

  ScanOptions keys_of(jobs::Folder folder, std::string_view from) const {
    return jobs::keys_in(queue_, folder, from, kMaxScanItems);
  }
  std::string_view name_of(const rpc::ScanItem& dead) const {
    return std::string_view(dead.key).substr(folder_bytes_);
  }

  Result<void> find_last() {
    ScanOptions options = keys_of(jobs::Folder::dead, cursor_.from);
    options.reverse = true;
    while (cursor_.last.empty()) {
      DKV_TRY(ScanResult page, scan_(options));
      const auto last = std::ranges::find_if(
          page.items, [&](const auto& item) { return jobs::is_job_name(name_of(item)); });
      if (last != page.items.end()) cursor_.last = name_of(*last);
      if (page.cursor.empty()) break;
      options.cursor = std::move(page.cursor);
    }
    return {};
  }

  /// If another request has changed one of its jobs, the page remains to be done.
  Result<void> change_page() {
    DKV_TRY(ScanResult page, read_page());
    jobs::RequestBuilder batch;
    std::uint64_t count = 0;
    for (rpc::ScanItem& item : page.items) {
      if (!is_wanted(item)) continue;
      request_.method == "POST" ? jobs::add_revival(batch, queue_, std::move(item))
                                : jobs::add_drop(batch, queue_, item);
      ++count;
    }
    if (const auto done = execute(std::move(batch)); !done)
      return done.error().code == Errc::condition_failed ? Result<void>() : done;
    changed_ += count;
    if (page.cursor.empty()) {
      cursor_.last.clear();
    } else {
      cursor_.from = page.cursor.substr(folder_bytes_);
    }
    return {};
  }

  bool is_wanted(const rpc::ScanItem& item) const {
    return cursor_.covers(item.version) && jobs::is_job_name(name_of(item)) &&
           (id_ == nullptr || jobs::id_of(name_of(item)) == *id_);
  }

  /// Names begin with a time, so an id needs a search.
  Result<ScanResult> read_page() const {
    ScanOptions search = keys_of(jobs::Folder::dead, cursor_.from);
    search.end = queue_.key(jobs::Folder::dead, cursor_.last) + '\0';
    search.keys_only = id_ != nullptr;
    DKV_TRY(ScanResult page, scan_(search));
    const auto found = std::ranges::find_if(page.items, [&](const auto& item) { return is_wanted(item); });
    if (id_ == nullptr || found == page.items.end()) return page;
    search.keys_only = false;
    search.start = found->key;
    search.end = found->key + '\0';
    return scan_(search);
  }

  /// Data that 0.8.0 has stored may have errors without a job. A job and its error are written together, and
  /// no name returns to dead/. So an error is orphaned for good if a later scan lacks its job.
  Result<void> delete_orphaned_errors() const {
    ScanOptions options = keys_of(jobs::Folder::errors, "");
    const auto until = deadline();
    do {
      DKV_TRY(ScanResult errors, scan_(options));
      options.cursor = std::move(errors.cursor);
      if (errors.items.empty()) continue;
      const std::size_t name_at = options.prefix.size();
      DKV_TRY(const ScanResult dead,
              scan_(keys_of(jobs::Folder::dead, errors.items.front().key.substr(name_at))));
      jobs::RequestBuilder batch;
      for (const rpc::ScanItem& error : errors.items) {
        const std::string name = error.key.substr(name_at);
        const std::string job = queue_.key(jobs::Folder::dead, name);
        if (!dead.cursor.empty() && job >= dead.cursor) {
          options.cursor = error.key;
          break;
        }
        if (jobs::is_job_name(name) && !std::ranges::binary_search(dead.items, job, {}, &rpc::ScanItem::key))
          batch.add(OpCode::remove, error.key);
      }
      if (auto done = execute(std::move(batch)); !done) return done;
    } while (!options.cursor.empty() && std::chrono::steady_clock::now() < until);
    return {};
  }

  Result<void> execute(jobs::RequestBuilder batch) const {
    if (batch.request.operations.empty()) return {};
    const auto done = execute_in_queue(context_, request_, std::move(batch));
    return done ? Result<void>() : done.error();
  }

  const Context& context_;
  const Request& request_;
  const jobs::Queue& queue_;
  const std::string* const id_;
  const jobs::Scanner scan_ = queue_scanner(context_, request_);
  const std::size_t folder_bytes_ = queue_.key(jobs::Folder::dead).size();
  JobCursor& cursor_;
  std::uint64_t& changed_;
};

Result<Answer> change_dead_jobs(const Context& context, const Request& request, const Target& target) {
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"id", "cursor"}); !added) return added.error();
  const std::string* id = parameters.find("id");
  if (id != nullptr && !jobs::is_job_id(*id)) return bad_job_id();
  DKV_TRY(const jobs::Queue queue, admitted_queue(context, request, OpCode::put));
  auto progress = request.kept<DeadJobsProgress>();
  if (!progress) {
    DKV_TRY(JobCursor cursor, JobCursor::read(parameters, queue_scanner(context, request), queue));
    progress = request.keep(std::make_shared<DeadJobsProgress>(DeadJobsProgress{std::move(cursor)}));
  }
  const bool takes_cursor = parameters.find("cursor") != nullptr || is_released_library(request.fields) ||
                            may_be_released_fetch(request.fields) ||
                            may_be_released_queue_client(request.fields);
  return DeadJobsChange(context, request, queue, id, *progress).run(takes_cursor);
}

}  // namespace

Answer handle_change_dead_jobs(const Context& context, const Request& request, const Target& target) {
  return answer_of_queue_scan(change_dead_jobs(context, request, target));
}

}  // namespace dkv::http
