#include "gateway/client/watch.hpp"

#include <algorithm>
#include <thread>

#include "gateway/client/http_requester.hpp"
#include "gateway/client/login_grace.hpp"
#include "gateway/client/watch_nodes.hpp"
#include "gateway/json_bytes.hpp"
#include "messages/operation.hpp"

namespace dkv {

namespace {
using Clock = std::chrono::steady_clock;
using Time = Clock::time_point;
using Json = nlohmann::ordered_json;

constexpr std::chrono::milliseconds kConnectPatience{2'000};
/// A node says something every ten seconds.
constexpr std::chrono::milliseconds kSilenceLimit{25'000};
constexpr std::chrono::milliseconds kFirstPause{50};
constexpr std::chrono::milliseconds kLongestPause{1'000};
/// A line is at most an event with the largest value, in JSON.
constexpr std::size_t kMaxLineBytes = std::size_t{128} << 20;
constexpr std::size_t kReadBytes = std::size_t{64} << 10;

bool is_refusal(Errc code) {
  return code == Errc::unauthenticated || code == Errc::forbidden || code == Errc::bad_request;
}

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

/// Nothing where it makes no sense.
std::optional<WatchEvent> event_of(const std::string& name, const std::string& data) {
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
  return event;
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
      const Time silent = heard_ + kSilenceLimit;
      if (!connection_->wait(std::min(until, silent))) {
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
    unread_.clear();
    taken_ = searched_ = 0;
    name_.clear();
    data_.clear();
    id_.clear();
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
    // During an upgrade, only some nodes refuse these.
    const bool needs_new_node = options_.initial || options_.prefixes.size() > 1;
    if (error.code == Errc::bad_request && !needs_new_node) {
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
    std::string request = "GET " + watch_target(options_) + " HTTP/1.1\r\n";
    if (!place_.empty()) request += "Last-Event-ID: " + place_ + "\r\n";
    auto sent = requester_.send(node(), std::move(request), until);
    if (!sent) return sent.error();
    connection_ = std::move(*sent);
    std::size_t end = std::string::npos;
    while ((end = unread_.find("\r\n\r\n")) == std::string::npos) {
      if (!connection_->wait(until) || !receive()) return silent;
    }
    const std::string status = unread_.substr(0, unread_.find("\r\n"));
    unread_.erase(0, end + 4);
    // The check comes after the stream has begun, because that reports only later changes.
    if (status.find(" 200 ") != std::string::npos) return nodes_.check(requester_, node());
    // What it says about it comes with the head, or soon after.
    if (unread_.empty() && connection_->wait(until)) static_cast<void>(receive());
    if (status.find(" 401 ") != std::string::npos || error_field(unread_, "code") == "https_required")
      return requester_.login_error(node());
    if (status.find(" 403 ") != std::string::npos)
      return Error{Errc::forbidden, node() + " refused the watch: " + error_field(unread_, "message")};
    const bool is_ours = status.find(" 400 ") != std::string::npos;
    return Error{is_ours ? Errc::bad_request : Errc::unavailable,
                 node() + " returned " + status + ": " + unread_};
  }

  bool receive() {
    if (unread_.size() > kMaxLineBytes) return false;
    const std::size_t before = unread_.size();
    const bool is_open = connection_->receive(unread_);
    if (unread_.size() > before) heard_ = Clock::now();
    return is_open;
  }

  /// The next whole event of what has come. (The format is that of the HTML standard, 9.2.6; this server ends
  /// lines with LF, and has one line of data.)
  std::optional<WatchEvent> take_event() {
    while (connection_) {
      const std::size_t end = unread_.find('\n', searched_);
      if (end == std::string::npos) {
        searched_ = unread_.size();
        return std::nullopt;
      }
      const std::string line = unread_.substr(taken_, end - taken_);
      taken_ = searched_ = end + 1;
      if (line.empty()) {
        auto event = dispatch();
        if (event) return event;
      } else {
        take_line(line);
      }
      if (taken_ > kReadBytes || taken_ == unread_.size()) compact();
    }
    return std::nullopt;
  }

  void compact() {
    unread_.erase(0, taken_);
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
    std::string& value = field == "event" ? name_ : field == "data" ? data_ : field == "id" ? id_ : unknown_;
    value = line.substr(colon + 2);
  }

  std::optional<WatchEvent> dispatch() {
    if (name_ == "error") {
      on_error_event(std::exchange(data_, {}));
      return std::nullopt;
    }
    if (!id_.empty()) place_ = std::exchange(id_, {});
    auto event = data_.empty() ? std::nullopt : event_of(name_, data_);
    name_.clear();
    data_.clear();
    return event;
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
  std::string unread_;
  std::size_t taken_ = 0;                   // of unread_
  std::size_t searched_ = 0;                // for a line's end
  std::string name_, data_, id_, unknown_;  // of the event that is coming
};

Watch::Watch(WatchOptions options) : impl_(std::make_unique<Impl>(std::move(options))) {}
Watch::~Watch() = default;
Watch::Watch(Watch&&) noexcept = default;
Watch& Watch::operator=(Watch&&) noexcept = default;

Result<WatchEvent> Watch::next(std::chrono::milliseconds timeout) { return impl_->next(timeout); }
const std::string& Watch::place() const { return impl_->place(); }
std::chrono::milliseconds Watch::disconnected_for() const { return impl_->disconnected_for(); }

}  // namespace dkv
