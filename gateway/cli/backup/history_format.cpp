#include "gateway/cli/backup/history_format.hpp"

#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/common/json/json.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/text/json_bytes.hpp"
#include "messages/text/list_text.hpp"

namespace dkv::cli {

namespace {

constexpr std::size_t kShownHistoryBytes = 80;

std::string history_text(HistoryFormat::Interval interval, const char* event, const std::string& rest) {
  const std::string time = backup::utc_text(interval.point.time_ms);
  std::string after = interval.after.number == 0 ? "-" : backup::utc_text(interval.after.time_ms);
  after.resize(time.size(), ' ');
  return after + '\t' + time + '\t' + event + '\t' + rest + '\n';
}

std::string history_json(HistoryFormat::Interval interval, const char* event, const Json& fields) {
  Json line{{"event", event}};
  line.update(fields);
  if (interval.after.number != 0) line["after"] = restore_point_json(interval.after);
  line["point"] = restore_point_json(interval.point);
  return http::json_text(line);
}

Json history_key(std::string_view key) {
  Json fields;
  set_bytes(fields, "key", key);
  return fields;
}

std::string shortened_value(std::string_view value) {
  if (value.size() <= kShownHistoryBytes) return printable(value);
  std::size_t end = kShownHistoryBytes;
  while (end > kShownHistoryBytes - 3 && !is_utf8(value.substr(0, end))) --end;
  return printable(value.substr(0, end)) + "... (" + format_size(value.size()) + ')';
}

}  // namespace

std::string HistoryFormat::change(Interval interval, const backup::LoggedChange& logged) const {
  if (logged.kind == backup::LoggedChange::Kind::put) return with_value(interval, "put", logged.record);
  const bool has_expired = logged.kind == backup::LoggedChange::Kind::expire;
  if (!json) return history_text(interval, has_expired ? "expired" : "delete", printable(logged.record.key));
  Json fields = history_key(logged.record.key);
  fields["version"] = to_string(logged.record.version);
  if (has_expired) fields["expired"] = true;
  return history_json(interval, "delete", fields);
}

std::string HistoryFormat::value(backup::PointInfo point, const backup::RestoredRecord& record) const {
  return with_value({.point = point}, "value", record);
}

std::string HistoryFormat::missing(backup::PointInfo point, std::string_view key) const {
  return json ? history_json({.point = point}, "missing", history_key(key))
              : history_text({.point = point}, "missing", printable(key));
}

std::string HistoryFormat::gap(Interval interval, const std::vector<std::string>& shards) const {
  if (json) return history_json(interval, "gap", {{"shards", shards}});
  const std::string noun = shards.size() == 1 ? "shard " : "shards ";
  return history_text(interval, "gap", "changes are unknown in " + noun + join(shards, ", ", printable));
}

std::string HistoryFormat::with_value(Interval interval, const char* event,
                                      const backup::RestoredRecord& record) const {
  if (!json) {
    std::string text = printable(record.key);
    if (!keys_only)
      text.append("\t").append(shortens ? shortened_value(record.value) : printable(record.value));
    return history_text(interval, event, text);
  }
  Json fields = history_key(record.key);
  if (!keys_only) set_bytes(fields, "value", record.value);
  fields["version"] = to_string(record.version);
  if (record.ttl_ms != 0) fields["ttl_ms"] = record.ttl_ms;
  if (!record.content_type.empty()) fields["content_type"] = record.content_type;
  if (record.is_leased) fields["leased"] = true;
  return history_json(interval, event, fields);
}

}  // namespace dkv::cli
