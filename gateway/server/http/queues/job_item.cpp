#include "gateway/server/http/queues/job_item.hpp"

#include "gateway/server/http/queues/queue_request.hpp"

namespace dkv::http {

void JobItem::add_read(jobs::RequestBuilder& batch, const jobs::Queue& queue, const jobs::JobPath& job,
                       bool with_value) {
  const std::size_t first = batch.request.operations.size();
  if (job.is_queued()) {
    jobs::add_read(batch, queue, job);
  } else {
    batch.add(OpCode::get, queue.key(job)).tells_type = true;
  }
  batch.add(OpCode::get, queue.key(job.is_queued() ? jobs::Folder::holds : jobs::Folder::errors, job.name));
  if (!with_value) batch.request.operations[first + jobs::kJobResult].max_value_bytes = 0;
}

JobState JobItem::state(std::uint64_t now_us) const {
  if (is_dead()) return JobState::dead;
  if (is_held()) return JobState::held;
  const bool is_due = job_.folder == jobs::Folder::ready || jobs::time_of(job_.name) <= now_us;
  return is_due ? JobState::ready : JobState::delayed;
}

std::size_t JobItem::write(JsonWriter& json, ValueWriter& values, std::size_t preview_bytes) const {
  const OperationResult& job = read_[jobs::kJobResult];
  const std::string_view value = preview_of(job.value, preview_bytes);
  json.plain_text("id", jobs::id_of(job_.name));
  values.write(json, value);
  if (job.content_type && !job.content_type->empty()) json.text("content_type", *job.content_type);
  json.number("size", job.value.size() + job.omitted_bytes);
  if (is_dead()) {
    if (const auto death = jobs::Death::parse(read_.back().value)) {
      json.text("error", std::string_view(death->error).substr(0, jobs::kMaxJobErrorBytes));
      json.number("tries", death->tries);
      json.number("died_at_ms", death->time_us / 1000);
    }
    return value.size() + read_.back().value.size();
  }
  const jobs::Tries tries = jobs::Tries::of(read_[jobs::kTriesResult]);
  json.number("due_at_ms", jobs::time_of(job_.name) / 1000);
  json.number("tries", tries.count);
  if (!tries.error_type.empty()) json.text("error", tries.error());
  if (const OperationResult& hold = read_.back(); is_held()) {
    if (!hold.value.empty())
      json.text("worker", std::string_view(hold.value).substr(0, jobs::kMaxWorkerNameBytes));
    json.number("hold_left_ms", hold.ttl_ms);
  }
  return value.size() + tries.error_type.size();
}

}  // namespace dkv::http
