#include "gateway/server/http/kv/watch.hpp"

#include <algorithm>

#include "gateway/common/json/json.hpp"
#include "gateway/common/json/value_writer.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/http/protocol/conditions.hpp"
#include "gateway/text/json_bytes.hpp"
#include "messages/limits.hpp"
#include "messages/watch_progress.hpp"

namespace dkv::http {

namespace {
using Json = nlohmann::ordered_json;

/// The watcher keeps each prefix once for every shard.
constexpr std::size_t kMaxWatchPrefixes = 64;

std::string lines(std::string_view name, const Json& data) {
  return "event: " + std::string(name) + "\ndata: " + data.dump() + "\n";
}
bool is_event_name(std::string_view text) {
  return !text.empty() && text.size() <= 32 && std::all_of(text.begin(), text.end(), [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
  });
}

/// Leaves out prefixes that another one covers.
Result<std::set<std::string>> read_prefixes(std::vector<std::string> given) {
  if (given.size() > kMaxWatchPrefixes)
    return Error{Errc::bad_request,
                 "a watch takes at most " + std::to_string(kMaxWatchPrefixes) + " prefixes"};
  if (given.empty()) given.emplace_back();
  std::ranges::sort(given);
  std::set<std::string> prefixes;
  for (std::string& prefix : given) {
    if (prefix.size() > kMaxKeyBytes)
      return Error{Errc::bad_request, "the parameter 'prefix' exceeds the maximum key length"};
    if (prefixes.empty() || !prefix.starts_with(*prefixes.rbegin())) prefixes.insert(std::move(prefix));
  }
  return prefixes;
}
}  // namespace

Result<WatchAsked> read_watch(const Target& target, const Fields& fields) {
  Parameters parameters("prefix");
  if (const auto added = parameters.add(target.query, {"prefix", "after", "keys_only", "open", "initial"});
      !added)
    return added.error();
  WatchAsked asked;
  auto prefixes = read_prefixes(parameters.values("prefix"));
  if (!prefixes) return prefixes.error();
  asked.prefixes = std::move(*prefixes);
  const auto initial = read_flag(parameters, "initial");
  if (!initial) return initial.error();
  asked.initial = *initial;
  const auto keys_only = read_flag(parameters, "keys_only");
  if (!keys_only) return keys_only.error();
  asked.keys_only = *keys_only;
  if (const std::string* name = parameters.find("open")) asked.opening = *name;
  if (!is_event_name(asked.opening))
    return Error{Errc::bad_request,
                 "the parameter 'open' must be an event name of 1 to 32 letters, digits or '_'"};
  // A client that connects again by itself sends the header; it has come further than its URL says.
  const std::string* after = parameters.find("after");
  const std::string_view place = fields.last_event_id ? *fields.last_event_id
                                 : after              ? *after
                                                      : std::string_view();
  if (place == kResetToken) {
    if (asked.initial) return asked;
    return Error{Errc::bad_request,
                 "the resume token 'reset' needs initial=true: the records are incomplete"};
  }
  // A session's token is one too: up to where a scan has shown the shards.
  auto session = parse_session(place);
  auto from = session ? Result<ShardPositions>(std::move(session->seen)) : parse_positions(place);
  // A session without positions would silently mean "from now on".
  if (!from || (from->empty() && !place.empty())) {
    return Error{Errc::bad_request,
                 std::string(fields.last_event_id ? "Last-Event-ID" : "the parameter 'after'") +
                     " must be an event's id or a session, such as 1:7-1042,2:5-33"};
  }
  asked.from = std::move(*from);
  return asked;
}

std::string stream_head(std::string_view date, std::string_view header_lines) {
  std::string head = "HTTP/1.1 200 OK\r\nContent-Type: " + std::string(kStreamType) +
                     "\r\nDate: " + std::string(date) +
                     "\r\nCache-Control: no-store\r\nX-Accel-Buffering: no\r\nConnection: close\r\n";
  head += "X-Heartbeat-Ms: " + std::to_string(kWatchProgressInterval.count()) + "\r\n";
  return head.append(header_lines).append("\r\n");
}

std::string event_data(const WatchedEvent& event, bool keys_only) {
  return event_data_start(event, keys_only) + std::string(event_data_end(false));
}

std::string_view event_data_end(bool more) { return more ? ",\"more\":true}\n" : "}\n"; }

std::string event_data_start(const WatchedEvent& event, bool keys_only) {
  Json data = Json::object();
  const bool is_put = event.type == EventType::put;
  set_bytes(data, "key", event.key);
  if (is_put && !keys_only) ValueWriter().set(data, event.value);
  data["etag"] = etag(event.position);
  if (event.ttl_ms != 0) data["ttl_ms"] = event.ttl_ms;
  if (event.expired) data["expired"] = true;
  if (!keys_only && !event.content_type.empty()) data["content_type"] = event.content_type;
  std::string text = lines(is_put ? "put" : "delete", data);
  text.resize(text.size() - event_data_end(false).size());
  return text;
}

std::string error_data(const Error& error) {
  return "event: error\ndata: " + error_json(name_of(error.code), error.message);
}

std::string gap_data(const WatchNews& gap) {
  const bool is_old = gap.kind == WatchNews::Kind::too_old;
  Json data = Json::object();
  data["shard"] = gap.shard_name;
  data["reason"] = is_old ? "too_old" : "diverged";
  data["message"] =
      is_old
          ? "events were skipped: a shard was removed, or the log no longer holds them. Read the keys again"
          : "events were skipped: the shard's history has diverged from the resume token. Read the keys "
            "again";
  return lines("gap", data);
}

}  // namespace dkv::http
