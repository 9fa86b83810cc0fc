// The command `watch`.
#include <cstdio>

#include "gateway/cli/commands.hpp"
#include "gateway/cli/printable.hpp"
#include "gateway/client/watch.hpp"
#include "gateway/json_bytes.hpp"

namespace dkv::cli {

namespace {

/// A watch that has begun waits this many times --timeout for a node, to outlast a restart of the cluster.
constexpr int kReconnectTimeouts = 6;

Result<TopologyPtr> watched_topology(const Options& options) {
  auto made = client_options(options);
  if (!made) return made.error();
  return Client(std::move(*made)).topology();
}

const char* name_of(WatchEvent::Kind kind) {
  switch (kind) {
    case WatchEvent::Kind::open:
      return "open";
    case WatchEvent::Kind::put:
      return "put";
    case WatchEvent::Kind::remove:
      return "delete";
    case WatchEvent::Kind::gap:
      return "gap";
  }
  return "";
}

void print_json(const WatchEvent& event, bool keys_only, const std::string& place) {
  Json json;
  json["event"] = name_of(event.kind);
  if (!event.key.empty()) {
    set_bytes(json, "key", event.key);
    if (event.kind == WatchEvent::Kind::put && !keys_only) set_bytes(json, "value", event.value);
    if (!event.content_type.empty()) json["content_type"] = event.content_type;
    json["version"] = to_string(event.version);
  }
  if (!event.text.empty()) json["message"] = event.text;
  json["place"] = place;
  std::printf("%s\n", json.dump().c_str());
}

void print_line(const WatchEvent& event, bool keys_only) {
  if (event.kind == WatchEvent::Kind::gap) {
    std::fprintf(stderr, "distrikv: %s\n", event.text.c_str());
    return;
  }
  if (event.kind == WatchEvent::Kind::open) return;
  std::string line = name_of(event.kind) + ('\t' + printable(event.key));
  if (event.kind == WatchEvent::Kind::put && !keys_only) line += '\t' + printable(event.value);
  std::puts(line.c_str());
}

}  // namespace

int watch(const Options& options, const std::string& prefix, const std::string& after, bool keys_only,
          std::uint64_t most) {
  const auto topology = watched_topology(options);
  if (!topology) return report(topology.error(), options.json);
  std::vector<std::string> nodes;
  for (const NodeInfo& node : (*topology)->nodes) nodes.push_back(node.http);
  Watch watch({std::move(nodes), prefix, after, keys_only, *topology});
  const auto patience = std::chrono::milliseconds(static_cast<std::int64_t>(options.timeout_seconds * 1000));
  bool has_begun = false;
  while (most > 0) {
    const auto event = watch.next(patience);
    const auto outage = watch.disconnected_for();
    if (!event && has_begun && event.error().code == Errc::unavailable &&
        outage < kReconnectTimeouts * patience) {
      if (outage >= patience) std::fprintf(stderr, "distrikv: %s; retrying\n", event.error().message.c_str());
      continue;
    }
    if (!event) return report(event.error(), options.json);
    has_begun = true;
    if (options.json) {
      print_json(*event, keys_only, watch.place());
    } else {
      print_line(*event, keys_only);
    }
    // As it happens, also into a pipe; and whoever reads it may have gone.
    if (std::fflush(stdout) != 0) return kOk;
    if (event->kind == WatchEvent::Kind::put || event->kind == WatchEvent::Kind::remove) --most;
  }
  return kOk;
}

}  // namespace dkv::cli
