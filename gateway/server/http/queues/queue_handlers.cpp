#include "gateway/server/http/queues/queue_handlers.hpp"

#include "gateway/common/json/json_writer.hpp"
#include "gateway/common/json/value_writer.hpp"
#include "gateway/common/queue/job_requests.hpp"
#include "gateway/common/queue/job_scan.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/http/queues/job_api.hpp"
#include "messages/try.hpp"
#include "topology/access/keys.hpp"

namespace dkv::http {

namespace {

constexpr std::size_t kDefaultDeadJobsListed = 100;
constexpr std::size_t kUsualQueueJsonBytes = 128;

/// `code`: get or put.
Result<jobs::Queue> admitted_queue(const Context& context, const Request& request, OpCode code) {
  if (!request.body.empty()) return no_body_expected();
  if (!context.name) return context.name.error();
  DKV_TRY(jobs::Queue queue, jobs::Queue::named(*context.name));
  OnceId none;
  if (const auto allowed = admit_to_queue(context.backend, queue, none, code); !allowed)
    return allowed.error();
  return queue;
}

Result<ScanResult> scan_queue(const Context& context, const Request& request, ScanOptions options) {
  options.sender = request.sender;
  options.fails_fast = true;
  return context.backend.scan(options);
}

/// A cursor is what follows the folder in the next key, in hex digits.
Result<ScanOptions> dead_jobs_from(const jobs::Queue& queue, const Parameters& parameters) {
  const std::string* cursor = parameters.find("cursor");
  const std::string from = cursor != nullptr ? from_hex(*cursor) : "";
  ScanOptions options;
  options.prefix = queue.key(jobs::Folder::dead);
  options.start = options.prefix + from;
  if (cursor == nullptr || (!from.empty() && options.start.size() <= kMaxKeyBytes + 1)) return options;
  return Error{Errc::bad_request, "the parameter 'cursor' is invalid; use the cursor of the previous answer"};
}

Answer with_dead_cursor(JsonWriter& json, const ScanOptions& options, const std::string& next_key) {
  if (!next_key.empty()) {
    const std::string from = next_key.substr(options.prefix.size());
    json.plain_text("cursor", from.empty() ? "00" : to_hex(from));  // no name sorts before a zero byte
  }
  return json_answer(std::move(json).finish());
}

/// Empty for a key that is no job.
std::string_view dead_job_id(const ScanOptions& options, const rpc::ScanItem& item) {
  const std::string_view name = std::string_view(item.key).substr(options.prefix.size());
  return jobs::is_job_name(name) ? jobs::id_of(name) : std::string_view();
}

Result<Answer> queue_counts(const Context& context, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return none.error();
  DKV_TRY(const jobs::Queue queue, admitted_queue(context, request, OpCode::get));
  const auto scan = [&](ScanOptions options) { return scan_queue(context, request, std::move(options)); };
  DKV_TRY(const jobs::QueueCounts counts, jobs::count_jobs(scan, queue, jobs::now_us()));
  JsonWriter json(kUsualQueueJsonBytes);
  json.number("ready", counts.ready);
  json.number("held", counts.held);
  json.number("delayed", counts.delayed);
  json.number("dead", counts.dead);
  if (counts.oldest_age_ms) json.number("oldest_age_ms", *counts.oldest_age_ms);
  if (counts.is_capped) json.boolean("capped", true);
  return json_answer(std::move(json).finish());
}

Result<Answer> list_dead_jobs(const Context& context, const Request& request, const Target& target) {
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"limit", "cursor"}); !added) return added.error();
  DKV_TRY(const jobs::Queue queue, admitted_queue(context, request, OpCode::get));
  DKV_TRY(ScanOptions options, dead_jobs_from(queue, parameters));
  DKV_TRY(options.limit, read_positive(parameters, "limit", kMaxScanItems, kDefaultDeadJobsListed));
  DKV_TRY(const ScanResult page, scan_queue(context, request, options));
  JsonWriter json(kUsualQueueJsonBytes);
  ValueWriter values;
  json.open_array("items");
  for (const rpc::ScanItem& item : page.items) {
    const std::string_view id = dead_job_id(options, item);
    if (id.empty()) continue;
    json.open_object();
    json.plain_text("id", id);
    values.write(json, item.value);
    if (!item.content_type.empty()) json.text("content_type", item.content_type);
    json.close_object();
  }
  json.close_array();
  return with_dead_cursor(json, options, page.cursor);
}

/// Revives or drops dead jobs, each page in one atomic batch.
struct DeadJobsChange {
  const Context& context;
  const Request& request;
  const jobs::Queue& queue;
  const std::string* id;  // null: all
  ScanOptions options;    // its start is empty once all is done
  std::uint64_t changed = 0;

  /// If another request has changed one of its jobs, the page remains to be done.
  Result<void> change_page() {
    DKV_TRY(ScanResult page, read_page());
    jobs::RequestBuilder batch;
    std::uint64_t count = 0;
    for (rpc::ScanItem& item : page.items) {
      if (dead_job_id(options, item).empty()) continue;
      request.method == "POST" ? jobs::add_revival(batch, queue, std::move(item))
                               : jobs::add_drop(batch, item);
      ++count;
    }
    if (count != 0) {
      const auto results =
          context.backend.execute(std::move(batch.request), context.options.call_timeout, request.sender);
      if (const OperationResult* failure = jobs::failure_in(results))
        return failure->code == Errc::condition_failed ? Result<void>() : jobs::queue_error(*failure);
    }
    changed += count;
    options.start = std::move(page.cursor);
    return {};
  }

  /// Names begin with a time, so an id needs a search.
  Result<ScanResult> read_page() const {
    ScanOptions search = options;
    search.keys_only = id != nullptr;
    DKV_TRY(ScanResult page, scan_queue(context, request, search));
    if (id == nullptr) return page;
    for (const rpc::ScanItem& item : page.items) {
      if (dead_job_id(options, item) != *id) continue;
      search.keys_only = false;
      search.start = item.key;
      search.end = item.key + '\0';
      return scan_queue(context, request, search);
    }
    page.items.clear();
    return page;
  }
};

Result<Answer> change_dead_jobs(const Context& context, const Request& request, const Target& target) {
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"id", "cursor"}); !added) return added.error();
  const std::string* id = parameters.find("id");
  if (id != nullptr && !jobs::is_job_id(*id))
    return Error{Errc::bad_request, "the parameter 'id' must be a job's id: 24 lowercase hex digits"};
  DKV_TRY(const jobs::Queue queue, admitted_queue(context, request, OpCode::put));
  DKV_TRY(ScanOptions options, dead_jobs_from(queue, parameters));
  options.limit = kMaxScanItems;
  DeadJobsChange change{context, request, queue, id, std::move(options)};
  const auto until = std::chrono::steady_clock::now() + context.options.call_timeout / 2;
  do {
    const auto done = change.change_page();
    if (done) continue;
    if (change.changed == 0) return done.error();
    break;  // the next request meets the error again
  } while (!change.options.start.empty() && std::chrono::steady_clock::now() < until);
  if (id != nullptr && change.changed == 0 && change.options.start.empty())
    return Error{Errc::not_found, "the queue has no dead job with this id"};
  JsonWriter json(kUsualQueueJsonBytes);
  json.number(request.method == "POST" ? "revived" : "deleted", change.changed);
  return with_dead_cursor(json, change.options, change.options.start);
}

Answer answer_of_queue_scan(Result<Answer> answer) {
  return answer ? std::move(*answer) : answer_to_failed_scan(answer.error());
}

}  // namespace

Answer handle_queue_counts(const Context& context, const Request& request, const Target& target) {
  return answer_of_queue_scan(queue_counts(context, request, target));
}

Answer handle_list_dead_jobs(const Context& context, const Request& request, const Target& target) {
  return answer_of_queue_scan(list_dead_jobs(context, request, target));
}

Answer handle_change_dead_jobs(const Context& context, const Request& request, const Target& target) {
  return answer_of_queue_scan(change_dead_jobs(context, request, target));
}

}  // namespace dkv::http
