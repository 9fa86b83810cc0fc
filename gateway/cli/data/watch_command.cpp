// `distrikv watch`: prints changes as they are committed.
#include <cstdio>

#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/client/client.hpp"
#include "gateway/client/watch.hpp"
#include "gateway/common/json/json.hpp"
#include "gateway/text/json_bytes.hpp"

namespace dkv::cli {

namespace {

/// A watch that has begun waits this many times --timeout for a node, to outlast a restart of the cluster.
constexpr int kReconnectTimeouts = 6;

Result<TopologyPtr> watched_topology(const GlobalOptions& options) {
  auto made = client_options(options);
  if (!made) return made.error();
  return Client(std::move(*made)).topology();
}

const char* name_of(WatchEvent::Kind kind) {
  constexpr const char* kNames[] = {"open", "put", "delete", "gap", "reset", "synced", "progress"};  // in the order of Kind
  return kNames[static_cast<int>(kind)];
}

void print_json(const WatchEvent& event, bool keys_only, const std::string& place) {
  Json json;
  json["event"] = name_of(event.kind);
  if (!event.key.empty()) {
    set_bytes(json, "key", event.key);
    if (event.kind == WatchEvent::Kind::put && !keys_only) set_bytes(json, "value", event.value);
    if (!event.content_type.empty()) json["content_type"] = event.content_type;
    json["version"] = to_string(event.version);
    if (event.ttl_ms != 0) json["ttl_ms"] = event.ttl_ms;
    if (event.expired) json["expired"] = true;
    if (event.more) json["more"] = true;
  }
  if (!event.text.empty()) json["message"] = event.text;
  json["place"] = place;
  std::fputs(http::json_text(json).c_str(), stdout);
}

void print_line(const WatchEvent& event, bool keys_only) {
  if (event.kind == WatchEvent::Kind::gap) {
    print_escaped("distrikv: " + event.text, stderr);
    return;
  }
  if (event.kind == WatchEvent::Kind::open) return;
  std::string line = name_of(event.kind);
  if (!event.key.empty()) line += '\t' + printable(event.key);
  if (event.kind == WatchEvent::Kind::put && !keys_only) line += '\t' + printable(event.value);
  std::puts(line.c_str());
}

class WatchCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "watch",
            .summary = "Print changes to keys as they happen",
            .details =
                "Prints one tab-separated line per change: put KEY VALUE, or delete KEY. The changes of each "
                "shard arrive once and in order, also across failovers. Changes that are no longer available "
                "are reported on stderr, or as a \"gap\" event with --json. With --initial it first prints "
                "\"reset\", a put for each present key, and \"synced\", and does so again in place of a gap.",
            .examples =
                "distrikv watch user/ --json\n"
                "distrikv watch web/ db/ --initial\n"
                "distrikv watch --after 1:7-1042,2:5-33\n",
            .exit_codes = "0 limit reached, 2 usage error, 3 cluster unavailable"};
  }

  void declare(Usage& usage) override {
    usage.argument("PREFIX", prefixes_, "Only keys with one of these prefixes").optional();
    usage.flag("--initial", initial_, "Begin with the present keys");
    usage.flag("--keys-only", keys_only_, "Omit values");
    usage.flag("--progress", progress_, "With --json: also print the resume token while only other keys change");
    usage.option("--after", "PLACE", after_, "Resume after this token, the place field of watch --json");
    usage.option("--limit", "N", remaining_, "Exit after N changes").positive();
  }

  Result<int> run(const GlobalOptions& options) override {
    if (progress_ && !options.json) return Error{Errc::bad_request, "--progress requires --json"};
    const auto topology = watched_topology(options);
    if (!topology) return topology.error();
    std::vector<std::string> nodes;
    for (const NodeInfo& node : (*topology)->nodes) nodes.push_back(node.http);
    Watch watch({std::move(nodes),
                 {},
                 after_,
                 keys_only_,
                 *topology,
                 options.credentials,
                 options.allow_open,
                 prefixes_,
                 initial_,
                 progress_});
    const auto patience = options.timeout.value_or(kDefaultTimeout);
    bool has_begun = false;
    while (remaining_ > 0) {
      const auto event = watch.next(patience);
      const auto outage = watch.disconnected_for();
      if (!event && has_begun && event.error().code == Errc::unavailable &&
          outage < kReconnectTimeouts * patience) {
        if (outage >= patience) print_escaped("distrikv: " + event.error().message + "; retrying", stderr);
        continue;
      }
      if (!event) return event.error();
      has_begun = true;
      if (options.json) {
        print_json(*event, keys_only_, watch.place());
      } else {
        print_line(*event, keys_only_);
      }
      // As it happens, also into a pipe; and whoever reads it may have gone.
      if (std::fflush(stdout) != 0) return kOk;
      if (event->kind == WatchEvent::Kind::put || event->kind == WatchEvent::Kind::remove) --remaining_;
    }
    return kOk;
  }

 private:
  std::vector<std::string> prefixes_;
  std::string after_;
  bool keys_only_ = false;
  bool initial_ = false;
  bool progress_ = false;
  std::uint64_t remaining_ = UINT64_MAX;
};

}  // namespace

void add_watch_command(Commands& commands) { add<WatchCommand>(commands); }

}  // namespace dkv::cli
