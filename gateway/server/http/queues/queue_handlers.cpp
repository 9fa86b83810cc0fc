#include "gateway/server/http/queues/queue_handlers.hpp"

#include "gateway/common/json/json_writer.hpp"
#include "gateway/common/queue/job_requests.hpp"
#include "gateway/server/http/queues/queue_list.hpp"
#include "gateway/server/http/queues/queue_request.hpp"
#include "messages/try.hpp"

namespace dkv::http {

namespace {

constexpr std::size_t kUsualQueueJsonBytes = 128;

void write_queue_counts(JsonWriter& json, const jobs::QueueCounts& counts) {
  json.number("ready", counts.ready);
  json.number("held", counts.held);
  json.number("delayed", counts.delayed);
  json.number("dead", counts.dead);
  if (counts.oldest_age_ms) json.number("oldest_age_ms", *counts.oldest_age_ms);
  if (counts.is_capped) json.boolean("capped", true);
  if (counts.is_paused) json.boolean("paused", true);
}

/// Such a queue may still have keys, as the records of idempotent adds. The metrics keep it meanwhile: with a
/// gap in place of its zeros, an alert over a span of time would see only the earlier jobs.
bool is_unused_queue(const jobs::QueueCounts& counts) {
  return counts.ready + counts.held + counts.delayed + counts.dead == 0 && !counts.is_capped &&
         !counts.is_paused;
}

Result<Answer> folder_counts(const Context& context, const Request& request, const std::string& folder) {
  DKV_TRY(const QueueList list, list_queues(context, request, {folder}));
  JsonWriter json((list.queues.size() + 1) * kUsualQueueJsonBytes);
  json.open_array("queues");
  for (const auto& [name, counts] : list.queues) {
    if (is_unused_queue(counts)) continue;
    json.open_object();
    json.text("name", name);
    write_queue_counts(json, counts);
    json.close_object();
  }
  json.close_array();
  if (!list.incomplete.empty()) json.text("incomplete", list.incomplete);
  return json_answer(std::move(json).finish());
}

Result<Answer> queue_counts(const Context& context, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return none.error();
  if (context.name && (context.name->empty() || context.name->ends_with('/')))
    return folder_counts(context, request, *context.name);
  DKV_TRY(const jobs::Queue queue, admitted_queue(context, request, OpCode::get));
  DKV_TRY(const jobs::QueueCounts counts,
          jobs::count_jobs(queue_scanner(context, request), queue, jobs::now_us()));
  JsonWriter json(kUsualQueueJsonBytes);
  write_queue_counts(json, counts);
  return json_answer(std::move(json).finish());
}

}  // namespace

Answer handle_queue_counts(const Context& context, const Request& request, const Target& target) {
  return answer_of_queue_scan(queue_counts(context, request, target));
}

Answer handle_pause_queue(const Context& context, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  const auto queue = admitted_queue(context, request, OpCode::put);
  if (!queue) return answer_to(queue.error());
  jobs::RequestBuilder batch(false);
  request.method == "PUT" ? batch.put(queue->pause_key(), "") : batch.add(OpCode::remove, queue->pause_key());
  const auto done = execute_in_queue(context, request, std::move(batch));
  return done ? Answer{204, "", "", {}} : answer_to(done.error());
}

}  // namespace dkv::http
