// The C++ client, with a submitted batch for each call: contract_driver SETTINGS. ../README.md has the
// protocol. A lock, a release and a watch block the driver, as they block any thread that has a client.
#include <iostream>
#include <map>
#include <nlohmann/json.hpp>
#include <poll.h>

#include "gateway/client/client.hpp"
#include "gateway/client/watch.hpp"

namespace dkv {
namespace {

class ContractDriver {
 public:
  explicit ContractDriver(const nlohmann::json& settings) : settings_(settings), client_(options(settings)) {}

  /// Returns when the input ends.
  void serve() {
    for (std::string line;; collect()) {
      pollfd input{0, POLLIN, 0};
      if (std::cin.rdbuf()->in_avail() <= 0 && ::poll(&input, 1, open_.empty() ? -1 : 0) <= 0) continue;
      if (!std::getline(std::cin, line)) return;
      for (const nlohmann::json& call : nlohmann::json::parse(line))
        start(call.at("id"), call.at("verb"), call.at("key"), duration(call.at("deadline_ms")));
    }
  }

 private:
  using Steady = std::chrono::steady_clock;
  using Limit = std::optional<std::chrono::milliseconds>;
  struct Open {
    int id = 0;
    Steady::time_point cancel_at;
  };

  static Limit duration(int ms) { return ms > 0 ? Limit(ms) : std::nullopt; }

  static ClientOptions options(const nlohmann::json& settings) {
    return {.seeds = settings.at("rpc"),
            .deadline = duration(settings.at("timeout_ms")).value_or(kDefaultDeadline),
            .exactly_once = true,
            .max_in_flight = settings.at("backlog"),
            .credentials = settings.at("credentials").get<std::string>()};
  }

  static void report(int id, const char* field, const std::string& text) {
    std::cout << nlohmann::json{{"id", id}, {field, text}} << std::endl;
  }

  template <class Value>
  static void report(int id, const Result<Value>& result) {
    report(id, result ? "value" : "error", result ? "" : result.error().message);
  }

  void start(int id, const std::string& verb, const std::string& key, Limit deadline) {
    if (verb == "ping") return report(id, "value", "");
    if (verb == "held") return report(id, "value", locks_.at(key).held() ? "held" : "");
    if (verb == "release") return report(id, locks_.at(key).release());
    if (verb == "watch") return watch(id, key);
    if (verb == "lock") {
      auto lock = client_.lock(key, {.ttl = *duration(settings_.at("ttl_ms")), .timeout = deadline});
      report(id, lock);
      if (lock) locks_.insert_or_assign(key, std::move(*lock));
      return;
    }
    Operation operation{OpCode::get, key, {}};
    if (verb == "increment") operation = {OpCode::increment, key, {}, false, {}, 1};
    CallOptions how(verb == "get_replica" ? ReadMode::replica : ReadMode::linearizable);
    if (verb == "wait") how.wait = std::chrono::hours(1);
    const Open open{id, deadline ? Steady::now() + *deadline : Steady::time_point::max()};
    open_.emplace(client_.submit({&operation, 1}, how), open);
    client_.flush();
  }

  void watch(int id, const std::string& prefix) {
    Watch events({.nodes = settings_.at("http"),
                  .prefix = prefix,
                  .after = "",
                  .credentials = settings_.at("credentials").get<std::string>(),
                  .initial = true});
    for (;;) {
      const auto event = events.next(std::chrono::minutes(1));
      if (!event) return report(id, event);
      if (event->kind == WatchEvent::Kind::put) return report(id, "value", event->value);
    }
  }

  void collect() {
    for (const auto& [ticket, open] : open_) {
      if (open.cancel_at <= Steady::now()) client_.cancel(ticket);
    }
    for (const Completion& done : client_.poll(Steady::now() + std::chrono::milliseconds(10))) {
      const OperationResult& result = done.results.front();
      const bool is_ok = result.code == Errc::ok;
      report(open_.at(done.ticket).id, is_ok ? "value" : "error", is_ok ? result.value : result.message);
      open_.erase(done.ticket);
    }
  }

  nlohmann::json settings_;
  Client client_;
  std::map<Ticket, Open> open_;
  std::map<std::string, Lock> locks_;
};

}  // namespace
}  // namespace dkv

int main(int argc, char** argv) try {
  if (argc != 2) return 2;
  std::ios::sync_with_stdio(false);  // for in_avail()
  dkv::ContractDriver(nlohmann::json::parse(argv[1])).serve();
  return 0;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
