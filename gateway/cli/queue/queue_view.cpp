#include "gateway/cli/queue/queue_view.hpp"

#include <fmt/core.h>
#include <sstream>

#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/text/escaping.hpp"
#include "gateway/text/json_bytes.hpp"
#include "gateway/text/utf8_prefix.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

constexpr std::size_t kErrorPreviewBytes = 100;

Cell job_number_cell(const Json& object, const char* name) {
  return {object.contains(name) ? object[name].dump() : "-"};
}

Cell job_span_cell(const Json& object, const char* name) {
  if (!object.contains(name)) return {"-"};
  return {format_duration(std::chrono::milliseconds(object[name].get<std::int64_t>()))};
}

/// "in 5m 00s" or "12s ago", by this machine's clock.
Cell job_time_cell(const Json& job, const char* name) {
  if (!job.contains(name)) return {"-"};
  const std::chrono::milliseconds ahead(job[name].get<std::int64_t>() -
                                        static_cast<std::int64_t>(unix_time_ms()));
  return {ahead.count() > 0 ? "in " + format_duration(ahead) : format_duration(-ahead) + " ago"};
}

/// `start` begins a text of `size` bytes.
Cell preview_cell(std::string_view start, std::size_t size) {
  return {start.size() >= size ? printable_field(start) : printable(start) + "..."};
}

/// Each of its lines follows a line end.
std::string indented_error_of(const Json& job) {
  std::string text;
  std::istringstream error(job.value("error", ""));
  for (std::string line; std::getline(error, line);) text += "\n    " + escape_controls(line, "\t");
  return text;
}

}  // namespace

void print_queue_counts(const Json& queues, bool has_names) {
  Table table({"QUEUE", "READY", "HELD", "DELAYED", "DEAD", "OLDEST", "PAUSED"});
  for (const Json& queue : queues) {
    std::vector<Cell> row{{printable_field(queue.value("name", ""))}};
    for (const char* state : kJobStates) row.push_back(job_number_cell(queue, state));
    row.push_back(job_span_cell(queue, "oldest_age_ms"));
    row.push_back(queue.value("paused", false) ? Cell{"yes", Tone::warning} : Cell{"no"});
    table.add(std::move(row));
  }
  if (!has_names) {
    for (const char* heading : {"QUEUE", "PAUSED"}) table.drop_column(heading);
  }
  table.print();
  for (const Json& queue : queues) {
    if (queue.value("capped", false))
      warn(fmt::format("counting stopped at its limit, so {} may have more jobs",
                       printable(queue.value("name", "the queue"))));
  }
}

Result<void> print_job_table(std::string_view state, Json& jobs) {
  const bool is_held = state == "held";
  const bool is_dead = state == "dead";
  Table table({"ID", is_held ? "TRY" : "TRIES",
               is_held   ? "HOLD LEFT"
               : is_dead ? "DIED"
                         : "DUE",
               "WORKER", "JOB", "ERROR"});
  bool has_errors = is_dead;
  for (Json& job : jobs) {
    DKV_TRY(const auto value, take_bytes(job, "value"));
    const std::string error = job.value("error", "");
    has_errors = has_errors || !error.empty();
    table.add({{job.value("id", "")},
               job_number_cell(job, "tries"),
               is_held ? job_span_cell(job, "hold_left_ms")
                       : job_time_cell(job, is_dead ? "died_at_ms" : "due_at_ms"),
               {printable_field(job.value("worker", ""))},
               preview_cell(value.value_or(""), job.value("size", std::size_t{0})),
               preview_cell(utf8_prefix(error, kErrorPreviewBytes), error.size())});
  }
  if (!is_held) table.drop_column("WORKER");
  if (!has_errors) table.drop_column("ERROR");
  table.print();
  return {};
}

Result<void> print_found_job(const Json& job) {
  const std::string state = job.value("state", "");
  print_escaped("The job is " + state + ':');
  Json jobs = Json::array({job});
  if (auto printed = print_job_table(state, jobs); !printed) return printed;
  if (job.value("error", "").size() <= kErrorPreviewBytes) return {};
  return write_stdout("\nIts whole error:" + indented_error_of(job) + '\n');
}

Result<void> print_job_lines(Json& jobs, bool json, bool with_errors) {
  for (Json& job : jobs) {
    std::string text = json ? escape_json_controls(job.dump()) : printable(job.value("id", "")) + '\t';
    DKV_TRY(const auto value, take_bytes(job, "value"));
    if (!json) text += printable(value.value_or(""));
    if (with_errors && !json) text += indented_error_of(job);
    if (auto written = write_stdout(text + '\n'); !written) return written;
  }
  return {};
}

}  // namespace dkv::cli
