#include "tests/bench/engine/http.hpp"

#include <cstring>
#include <deque>
#include <nlohmann/json.hpp>
#include <random>
#include <vector>

#include "gateway/client/client.hpp"
#include "tests/bench/engine/feed.hpp"
#include "tests/bench/engine/fixed_rate.hpp"
#include "tests/bench/engine/poller.hpp"
#include "tests/bench/raw_http.hpp"

namespace dkv::bench {

namespace {

constexpr int kSocketTimeoutMs = 60'000;
constexpr auto kLongestRefusal = std::chrono::seconds(30);
constexpr std::size_t kShownBodyBytes = 200;

bool has_text(std::string_view body, std::string_view text) {
  return ::memmem(body.data(), body.size(), text.data(), text.size()) != nullptr;
}

bool is_refused_for_now(const HttpAnswer& answer) {
  return answer.status == 429 || answer.status == 503 || has_text(answer.body, R"("status":429)") ||
         has_text(answer.body, R"("status":503)");
}

/// The samples as a request has them. Those of a batch are escaped here, before the measurement.
std::vector<std::string> samples_to_send(const HttpLoad& load) {
  std::vector<std::string> samples;
  if (load.mix == Mix::gets) return samples;
  samples.assign(load.space.samples.begin(), load.space.samples.end());
  if (load.batch == 1) return samples;
  for (std::string& sample : samples) {
    const std::string quoted = nlohmann::json(sample).dump();
    sample = quoted.substr(1, quoted.size() - 2);
  }
  return samples;
}

/// One caller's connection to one node.
struct HttpLink {
  HttpLink(const std::string& endpoint, const HttpsLogin* login)
      : connection(endpoint, kSocketTimeoutMs, login) {}

  HttpConnection connection;
  std::string operations;  // of the batch being built, as JSON
  std::string request;     // the last one, kept in case it is refused
};

class HttpDriver {
 public:
  HttpDriver(const HttpLoad& load, const Topology& topology, const HttpsLogin* login)
      : load_(load),
        nodes_(topology.nodes.size()),
        samples_(samples_to_send(load)),
        feed_({load.space.keys, load.space.value_bytes, true, samples_, load.space.sessions}, load.mix,
              load.batch, std::random_device{}()),
        callers_(load.callers) {
    for (const ShardId shard : topology.slots) {
      const NodeInfo* primary = topology.find_node(topology.find_shard(shard)->primary);
      const auto node = static_cast<std::size_t>(primary - topology.nodes.data());
      node_of_slot_.push_back(static_cast<std::uint16_t>((node + (load.forward ? 1 : 0)) % nodes_));
    }
    for (std::size_t id = 0; id < load.callers * nodes_; ++id)
      links_.emplace_back(topology.nodes[id % nodes_].http, login);
  }

  Result<Outcome> run() {
    // A first request opens each connection, and reads the session tickets that follow a TLS handshake.
    for (std::size_t id = 0; id < links_.size(); ++id) {
      HttpConnection& connection = links_[id].connection;
      if (auto answer = connection.request("GET", "/healthz", {}); !answer) return answer.error();
      if (auto good = poller_.watch(connection.socket(), id); !good) return good.error();
    }
    const Meter meter;
    if (auto good = load_.rate == 0 ? run_at_full_speed() : run_at_rate(); !good) return good.error();
    meter.finish(outcome_);
    return outcome_;
  }

 private:
  struct Caller {
    Clock::time_point start;
    std::size_t unanswered = 0;  // requests
    bool gets = false;
  };

  Result<void> run_at_full_speed() {
    const auto start = Clock::now();
    end_ = start + std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(load_.seconds));
    for (std::size_t caller = 0; caller < callers_.size(); ++caller) {
      if (auto good = call(caller, start); !good) return good;
    }
    while (busy_ > 0) {
      const auto events = poller_.wait();
      if (!events) return events.error();
      for (const epoll_event& event : *events) {
        if (auto good = receive(event.data.u64); !good) return good;
      }
    }
    return {};
  }

  Result<void> run_at_rate() {
    return call_at_rate(
        poller_, callers_.size(), load_.rate,
        [&](std::size_t caller) { return callers_[caller].unanswered == 0; },
        [&](std::size_t caller, Clock::time_point due) { return call(caller, due); },
        [&](std::size_t id) { return receive(id); });
  }

  std::size_t link_of(std::size_t caller, std::string_view key) const {
    return caller * nodes_ + (nodes_ == 1 ? 0 : node_of_slot_[slot_of(key).value]);
  }

  Result<void> call(std::size_t caller, Clock::time_point now) {
    ++busy_;
    callers_[caller].start = now;
    const std::span<const Operation> operations = feed_.random();
    callers_[caller].gets = operations.front().code == OpCode::get;
    return load_.batch == 1 ? send_single(caller, operations.front()) : send_batch(caller, operations);
  }

  Result<void> send_single(std::size_t caller, const Operation& operation) {
    const std::size_t id = link_of(caller, operation.key);
    path_.assign("/v1/kv/").append(operation.key).append(load_.forward ? "?forward=true" : "");
    const bool gets = operation.code == OpCode::get;
    headers_.clear();
    if (!gets && load_.space.sessions) {
      path_.append(load_.forward ? "&ttl=" : "?ttl=").append(ttl_);
      headers_.append("\r\nContent-Type: ").append(kSessionType);
    }
    if (!gets && load_.exactly_once) add_idempotency_key();
    links_[id].connection.format(links_[id].request, gets ? "GET" : "PUT", path_, operation.value, headers_);
    return send(id);
  }

  void add_idempotency_key() {
    constexpr std::string_view kDigits = "0123456789abcdef";
    constexpr int kKeyDigits = 32;
    headers_.append("\r\nIdempotency-Key: fixed-order:");
    for (int i = 0; i < kKeyDigits; ++i) headers_ += kDigits[random_.below(kDigits.size())];
  }

  /// Neither keys nor values need further escapes.
  Result<void> send_batch(std::size_t caller, std::span<const Operation> operations) {
    using namespace std::string_view_literals;
    const bool gets = callers_[caller].gets;
    for (const Operation& operation : operations) {
      std::string& json = links_[link_of(caller, operation.key)].operations;
      json.append(json.empty() ? R"({"operations":[)"sv : ","sv);
      json.append(gets ? R"({"op":"get","key":")"sv : R"({"op":"put","key":")"sv).append(operation.key);
      if (!gets) json.append(R"(","value":")"sv).append(operation.value);
      if (!gets && load_.space.sessions)
        json.append(R"(","ttl":")"sv).append(ttl_).append(R"(","content_type":")"sv).append(kSessionType);
      json.append(R"("})"sv);
    }
    for (std::size_t id = caller * nodes_; id < (caller + 1) * nodes_; ++id) {
      HttpLink& link = links_[id];
      if (link.operations.empty()) continue;
      link.connection.format(link.request, "POST", "/v1/batch", link.operations.append("]}"));
      link.operations.clear();
      if (auto good = send(id); !good) return good;
    }
    return {};
  }

  Result<void> send(std::size_t id) {
    HttpConnection& connection = links_[id].connection;
    const bool reconnects = connection.socket() < 0;
    if (auto good = connection.start(links_[id].request); !good) return good;
    ++callers_[id / nodes_].unanswered;
    return reconnects ? poller_.watch(connection.socket(), id) : Result<void>{};
  }

  bool is_success(const HttpAnswer& answer, bool gets) const {
    if (load_.batch > 1) {
      // A missing key does not make `done` false.
      return answer.status == 200 && answer.body.starts_with(R"({"done":true)") &&
             !(gets && has_text(answer.body, R"("status":404)"));
    }
    if (gets) return answer.status == 200 && is_value_length(answer.body.size(), load_.space.value_bytes);
    return answer.status == 200 || answer.status == 201;
  }

  Result<void> receive(std::size_t id) {
    const auto answer = links_[id].connection.finish();
    if (!answer) return answer.error();
    const auto now = Clock::now();
    Caller& caller = callers_[id / nodes_];
    --caller.unanswered;
    if (!is_success(*answer, caller.gets)) {
      if (is_refused_for_now(*answer) && now - caller.start < kLongestRefusal) return send(id);
      return Error{Errc::corrupt, "unexpected reply: HTTP " + std::to_string(answer->status) + " " +
                                      answer->body.substr(0, kShownBodyBytes)};
    }
    if (caller.unanswered > 0) return {};
    outcome_.add(load_.batch, now - caller.start);
    --busy_;
    return now < end_ ? call(id / nodes_, now) : Result<void>{};
  }

  const HttpLoad& load_;
  std::size_t nodes_;
  std::vector<std::string> samples_;
  Feed feed_;
  std::vector<Caller> callers_;
  std::vector<std::uint16_t> node_of_slot_;
  std::deque<HttpLink> links_;  // at caller * nodes_ + node
  Poller poller_;
  std::string path_;
  std::string headers_;
  std::string ttl_ = std::to_string(kSessionTtlSeconds) + "s";
  Random random_{std::random_device{}()};
  Clock::time_point end_;  // until which a reply starts the next call
  std::size_t busy_ = 0;   // callers
  Outcome outcome_;
};

}  // namespace

Result<Outcome> run_http_load(const HttpLoad& load) {
  const auto topology = Client({.seeds = {load.endpoint}, .credentials = load.credentials}).topology();
  if (!topology) return topology.error();
  if (load.forward && (*topology)->nodes.size() < 2)
    return Error{Errc::bad_request, "--forward needs a cluster of at least two nodes"};
  if (load.credentials.empty()) return HttpDriver(load, **topology, nullptr).run();
  const auto login = read_https_login(load.credentials);
  if (!login) return login.error();
  return HttpDriver(load, **topology, login->get()).run();
}

}  // namespace dkv::bench
