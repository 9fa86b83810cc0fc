#include "gateway/client/watch.hpp"

#include <algorithm>
#include <charconv>
#include <deque>
#include <thread>

#include "gateway/client/watches/http_requester.hpp"
#include "gateway/client/connections/login_grace.hpp"
#include "gateway/client/watches/watch_moves.hpp"
#include "gateway/client/watches/watch_nodes.hpp"
#include "gateway/text/json_bytes.hpp"
#include "messages/operation.hpp"

namespace dkv {

namespace {
using Clock = std::chrono::steady_clock;
using Time = Clock::time_point;
using Json = nlohmann::ordered_json;

constexpr std::chrono::milliseconds kConnectPatience{2'000};
/// Unless the response announces the interval of its heartbeats. A proxy may drop that header.
constexpr std::chrono::milliseconds kDefaultSilenceLimit{25'000};
constexpr int kMissedHeartbeats = 3;
constexpr std::chrono::milliseconds kFirstPause{50};
constexpr std::chrono::milliseconds kLongestPause{1'000};
/// A line is at most an event with the largest value, in JSON.
constexpr std::size_t kMaxLineBytes = std::size_t{128} << 20;
constexpr std::size_t kReadBytes = std::size_t{64} << 10;

bool is_refusal(Errc code) { return code == Errc::unauthenticated || code == Errc::forbidden; }

/// Adds `prefix` to `prefixes`.
WatchOptions with_all_prefixes(WatchOptions options) {
  if (options.prefixes.empty() || !options.prefix.empty()) options.prefixes.push_back(options.prefix);
  return options;
}

std::string watch_target(const WatchOptions& options) {
  std::string query;
  for (const std::string& prefix : options.prefixes) query += "&prefix=" + client::percent_encoded(prefix);
  if (options.keys_only) query += "&keys_only=true";
  if (options.initial) query += "&initial=true";
  return "/v1/watch?" + query.substr(1);
}

/// A field of an error in JSON, as a response or an event carries it. Empty if there is none.
std::string error_field(const std::string& text, const char* name) {
  const Json json = Json::parse(text, nullptr, false);
  const Json& error = json.contains("error") ? json["error"] : json;
  return error.contains(name) && error[name].is_string() ? error[name].get<std::string>() : "";
}

std::chrono::milliseconds silence_limit_of(const client::HttpReply& reply) {
  const std::string_view text = reply.header("X-Heartbeat-Ms");
  std::uint32_t interval_ms = 0;
  std::from_chars(text.data(), text.data() + text.size(), interval_ms);
  return interval_ms != 0 ? kMissedHeartbeats * std::chrono::milliseconds(interval_ms) : kDefaultSilenceLimit;
}

/// The lines of one event or heartbeat.
struct EventFields {
  std::string name;
  std::string data;
  std::string id;
  std::string unreachable;

  bool is_heartbeat() const { return name.empty() && data.empty(); }
  bool is_of_later_release() const {
    constexpr std::string_view kKnown[] = {"", "open", "put", "delete", "gap", "reset", "synced"};
    return std::ranges::find(kKnown, name) == std::end(kKnown);
  }
};

/// Nothing if it cannot be parsed.
std::optional<WatchEvent> event_of(const std::string& name, const std::string& data) try {
  WatchEvent event;
  Json json = Json::parse(data, nullptr, false);
  if (!json.is_object()) return std::nullopt;
  if (name == "open") return event;
  if (name == "reset" || name == "synced") {
    event.kind = name == "reset" ? WatchEvent::Kind::reset : WatchEvent::Kind::synced;
    return event;
  }
  if (name == "gap") {
    event.kind = WatchEvent::Kind::gap;
    event.text = "shard " + json.value("shard", "") + ": " + json.value("message", "");
    return event;
  }
  if (name != "put" && name != "delete") return std::nullopt;
  event.kind = name == "put" ? WatchEvent::Kind::put : WatchEvent::Kind::remove;
  auto key = take_bytes(json, "key");
  auto value = take_bytes(json, "value");
  const auto version = client::version_in(json.value("etag", ""));
  if (!key || !*key || !value || !version) return std::nullopt;
  event.key = std::move(**key);
  if (*value) event.value = std::move(**value);
  event.version = *version;
  event.content_type = json.value("content_type", "");
  event.ttl_ms = json.value("ttl_ms", std::uint64_t{0});
  event.expired = json.value("expired", false);
  event.more = json.value("more", false);
  return event;
} catch (const Json::exception&) {
  return std::nullopt;  // a field of the wrong type
}
}  // namespace

class Watch::Impl {
 public:
  explicit Impl(WatchOptions options)
      : options_(with_all_prefixes(std::move(options))),
        requester_(client::CredentialsSource(options_.credentials, options_.allow_open)),
        nodes_(options_.nodes, options_.topology),
        place_(options_.after) {}

  Result<WatchEvent> next(std::chrono::milliseconds timeout) {
    const Time until = Clock::now() + timeout;
    if (options_.nodes.empty()) return Error{Errc::bad_request, "a watch requires at least one node"};
    for (;;) {
      if (auto event = take_event()) return std::move(*event);
      if (failure_) return *std::exchange(failure_, std::nullopt);
      if (!connection_) {
        if (!wait_to_connect(until)) return none();
        on_attempt(connect());
        continue;
      }
      const Time silent = heard_ + silence_limit_;
      if (!reply_.has_ended() && !connection_->wait(std::min(until, silent))) {
        if (Clock::now() < silent) return none();
        problem_ = node() + " stopped responding";
        set_back();
      } else if (!receive()) {
        problem_ = node() + " has closed the connection";
        set_back();
      }
    }
  }

  const std::string& place() const { return place_; }
  std::chrono::milliseconds disconnected_for() const {
    return std::chrono::ceil<std::chrono::milliseconds>(lost_at_ ? Clock::now() - *lost_at_
                                                                 : Clock::duration{});
  }

 private:
  Error none() const {
    return {Errc::unavailable,
            connection_ ? "no event within the timeout" : "no node is reachable: " + problem_};
  }
  const std::string& node() const { return node_; }

  void disconnect() {
    connection_.reset();
    reply_ = {};
    taken_ = searched_ = 0;
    fields_ = {};
    group_.clear();  // the next connection resumes before it
  }

  /// To the next node, and after all of them have been tried, later.
  void set_back() {
    disconnect();
    if (!lost_at_) lost_at_ = Clock::now();
    turn_ = (turn_ + 1) % nodes_.endpoints().size();
    if (turn_ == 0) pause_ = std::min(kLongestPause, pause_ * 2);
    try_at_ = Clock::now() + (turn_ == 0 ? pause_ : kFirstPause);
  }

  void on_attempt(const Result<void>& connected) {
    if (connected) {
      pause_ = kFirstPause;
      lost_at_.reset();
      refused_at_.reset();
      return;
    }
    const Error& error = connected.error();
    if (error.code == Errc::bad_request) {
      failure_ = error;
      return disconnect();
    }
    failed_attempts_ = refused_at_ ? failed_attempts_ + 1 : 1;
    problem_ = error.message;
    set_back();
    if (!is_refusal(error.code)) return;
    if (!refused_at_) refused_at_ = Clock::now();
    if (failed_attempts_ > nodes_.endpoints().size() &&
        Clock::now() >= *refused_at_ + client::LoginGrace::kLength) {
      failure_ = error;
      refused_at_.reset();
    }
  }

  /// The server ends the stream. After a rotation of the token, the next connection succeeds.
  void on_error_event(const std::string& data) {
    const std::string code = error_field(data, "code");
    problem_ = node() + " ended the watch: " + error_field(data, "message");
    set_back();
    for (const Errc refusal : {Errc::unauthenticated, Errc::forbidden}) {
      if (code != name_of(refusal)) continue;
      if (ended_.is_over(Clock::now())) failure_ = Error{refusal, problem_};
    }
  }

  bool wait_to_connect(Time until) {
    std::this_thread::sleep_until(std::min(try_at_, until));
    return Clock::now() >= try_at_;
  }

  Result<void> connect() {
    node_ = nodes_.endpoints()[turn_];
    requester_.reload_credentials();
    const Time until = Clock::now() + kConnectPatience;
    const Error silent{Errc::unavailable, node() + " does not answer"};
    const std::string headers = place_.empty() ? "" : "Last-Event-ID: " + place_ + "\r\n";
    auto sent = requester_.send(node(), watch_target(options_), headers, until);
    if (!sent) return sent.error();
    connection_ = std::move(*sent);
    while (reply_.status == 0) {
      if (!connection_->wait(until) || !receive()) return silent;
    }
    silence_limit_ = silence_limit_of(reply_);
    // The check comes after the stream has begun, because that reports only later changes.
    if (reply_.status == 200) return nodes_.check(requester_, node());
    for (bool goes_on = true; goes_on && Clock::now() < until;) goes_on = connection_->wait(until) && receive();
    if (reply_.status == 401 || error_field(reply_.body, "code") == "https_required")
      return requester_.login_error(node());
    if (reply_.status == 403)
      return Error{Errc::forbidden, node() + " refused the watch: " + error_field(reply_.body, "message")};
    return Error{reply_.status == 400 ? Errc::bad_request : Errc::unavailable,
                 node() + " returned status " + std::to_string(reply_.status) + ": " + reply_.body};
  }

  bool receive() {
    if (reply_.has_ended() || reply_.body.size() > kMaxLineBytes) return false;
    heard_ = Clock::now();
    return client::receive_reply(*connection_, reply_);
  }

  /// The next whole event of what has come. (The format is that of the HTML standard, 9.2.6; this server ends
  /// lines with LF, and has one line of data.)
  std::optional<WatchEvent> take_event() {
    while (connection_) {
      if (!group_.empty() && !group_.back().first.more) return take_from_group();
      const std::size_t end = reply_.body.find('\n', searched_);
      if (end == std::string::npos) {
        searched_ = reply_.body.size();
        return std::nullopt;
      }
      const std::string line = reply_.body.substr(taken_, end - taken_);
      taken_ = searched_ = end + 1;
      if (line.empty()) {
        auto event = dispatch();
        if (event) return event;
      } else {
        take_line(line);
      }
      if (taken_ > kReadBytes || taken_ == reply_.body.size()) compact();
    }
    return std::nullopt;
  }

  void compact() {
    reply_.body.erase(0, taken_);
    taken_ = searched_ = 0;
  }

  void take_line(const std::string& line) {
    const std::size_t colon = line.find(": ");
    if (colon == std::string::npos || colon == 0) return;  // a comment, or a field of no value
    const std::string field = line.substr(0, colon);
    if (field == "cluster") {
      if (auto learned = nodes_.learn(node(), std::string_view(line).substr(colon + 2)); !learned) {
        problem_ = learned.error().message;
        set_back();
      }
      return;
    }
    if (field == "event") fields_.name = line.substr(colon + 2);
    if (field == "data") fields_.data = line.substr(colon + 2);
    if (field == "id") fields_.id = line.substr(colon + 2);
    if (field == "unreachable") fields_.unreachable = line.substr(colon + 2);
  }

  std::optional<WatchEvent> dispatch() {
    const EventFields fields = std::exchange(fields_, {});
    if (fields.name == "error") {
      on_error_event(fields.data);
      return std::nullopt;
    }
    if (fields.is_heartbeat()) return group_.empty() ? on_heartbeat(fields) : std::nullopt;
    auto event = event_of(fields.name, fields.data);
    if (!event && !fields.is_of_later_release()) {
      on_unreadable_event();
      return std::nullopt;
    }
    if (event) {
      group_.emplace_back(std::move(*event), fields.id);
    } else if (group_.empty()) {
      advance_to(fields.id);
    }
    return std::nullopt;
  }

  WatchEvent take_from_group() {
    WatchEvent event = std::move(group_.front().first);
    advance_to(group_.front().second);
    group_.pop_front();
    return event;
  }

  void advance_to(const std::string& id) {
    if (!id.empty()) place_ = id;
    can_resume_ = !place_.empty();
  }

  std::optional<WatchEvent> on_heartbeat(const EventFields& fields) {
    const bool has_advanced = !fields.id.empty() && std::exchange(place_, fields.id) != fields.id;
    const std::string& names = fields.unreachable;
    const auto count = static_cast<std::size_t>(names.empty() ? 0 : 1 + std::ranges::count(names, ' '));
    if (can_resume_ && moves_.should_leave(count)) {
      problem_ = node() + " cannot reach " + names;
      set_back();
    }
    if (!has_advanced || !options_.progress) return std::nullopt;
    WatchEvent progress;
    progress.kind = WatchEvent::Kind::progress;
    return progress;
  }

  /// The next connection resumes before the event. If it is unreadable there too, the caller must know.
  void on_unreadable_event() {
    problem_ = node() + " sent an event that cannot be parsed";
    if (std::exchange(unreadable_at_, place_) == place_) failure_ = Error{Errc::internal, problem_};
    set_back();
  }

  WatchOptions options_;
  client::HttpRequester requester_;
  client::WatchNodes nodes_;
  std::string node_;
  std::optional<Time> lost_at_ = Clock::now();
  std::string place_;
  std::unique_ptr<client::HttpConnection> connection_;
  std::size_t turn_ = 0;  // the node that is asked
  std::chrono::milliseconds pause_ = kFirstPause;
  Time try_at_{};
  Time heard_{};
  std::string problem_;
  std::optional<Time> refused_at_;   // the first refusal since the last connection
  std::size_t failed_attempts_ = 0;  // since then
  client::LoginGrace ended_;         // for servers that accept a watch and then end it
  std::optional<Error> failure_;     // for next() to return
  client::WatchMoves moves_;
  bool can_resume_ = true;  // false from a change that has no resume token until the first token
  std::optional<std::string> unreadable_at_;  // the place before the last event that could not be parsed
  std::chrono::milliseconds silence_limit_ = kDefaultSilenceLimit;
  client::HttpReply reply_;
  std::size_t taken_ = 0;                   // of its body
  std::size_t searched_ = 0;                // for a line's end
  EventFields fields_;  // of the event that is coming
  /// Events with their ids. None is returned before the last has arrived, or a new connection could put
  /// another shard's events between them.
  std::deque<std::pair<WatchEvent, std::string>> group_;
};

Watch::Watch(WatchOptions options) : impl_(std::make_unique<Impl>(std::move(options))) {}
Watch::~Watch() = default;
Watch::Watch(Watch&&) noexcept = default;
Watch& Watch::operator=(Watch&&) noexcept = default;

Result<WatchEvent> Watch::next(std::chrono::milliseconds timeout) { return impl_->next(timeout); }
const std::string& Watch::place() const { return impl_->place(); }
std::chrono::milliseconds Watch::disconnected_for() const { return impl_->disconnected_for(); }

}  // namespace dkv
