#include "gateway/server/node/options.hpp"

#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>

#include "gateway/common/program/decimal_option.hpp"
#include "gateway/common/program/help_formatter.hpp"
#include "gateway/server/node/bootstrap/addresses.hpp"
#include "gateway/server/node/memory/machine_memory.hpp"
#include "gateway/server/node/settings.hpp"
#include "gateway/server/node/threads/thread_count.hpp"
#include "gateway/text/duration_text.hpp"
#include "messages/limits.hpp"
#include "messages/operation.hpp"
#include "topology/access/keys.hpp"
#include "topology/check.hpp"
#include "topology/endpoint.hpp"
#include "topology/zones.hpp"

namespace dkv {
namespace {

constexpr std::uint64_t kOptionMiB = 1 << 20;

CLI::Validator size_in_bytes() {
  const auto convert = [](std::string& text) -> std::string {
    try {
      decimal_option()(text);
      return CLI::AsSizeValue(false)(text);
    } catch (const CLI::ValidationError&) {
      return "must be a whole number, with a unit as in 512MiB or 4GiB";
    }
  };
  return {convert, "SIZE"};
}

template <class Bytes>
void add_limit(CLI::App& app, const char* name, Bytes& value, std::uint64_t least, std::uint64_t most,
               const std::string& what) {
  app.add_option(name, value, what)
      ->transform(size_in_bytes())
      ->check(CLI::Range(least, most))
      ->option_text("SIZE=" + std::to_string(value / kOptionMiB) + "MiB")
      ->group("Limits per shard on this node (SIZE is in bytes, KiB, MiB or GiB)");
}

CLI::Option* add_duration(CLI::App& app, const char* name, const DurationRange& range,
                          const std::function<void(std::chrono::milliseconds)>& take, const char* help) {
  const auto read = [name, range, take](const std::string& text) {
    const auto time = read_duration(text, range);
    if (!time) throw CLI::ValidationError(name, time.error().message);
    take(*time);
  };
  return app.add_option_function<std::string>(name, read, help);
}

void add_limits(CLI::App& app, NodeOptions& limits) {
  constexpr std::uint64_t kMost = kOptionMiB << 20;
  add_limit(app, "--memtable", limits.copy.freeze_bytes, kOptionMiB, kMost,
            "Memtable size that triggers a checkpoint");
  add_limit(app, "--memtable-log", limits.copy.freeze_log_bytes, kOptionMiB, kMost,
            "Log growth that triggers a checkpoint; bounds replay at restart");
  add_limit(app, "--memtable-max", limits.copy.max_bytes, kOptionMiB, kMost,
            "Memtable size above which writes are rejected as overloaded");
  app.add_option("--memtable-growth", limits.copy.most_growth,
                 "Maximum factor (1 to 64) by which --memtable and --memtable-max grow with the store. "
                 "Default: what --memory allows, or 1 if either is set")
      ->option_text("N")
      ->transform(decimal_option())
      ->check(CLI::Range(1, 64));
  add_limit(app, "--log-segment", limits.log_segment_bytes, kOptionMiB, kOptionMiB << 10,
            "Size of a log file");
  add_limit(app, "--log-retain", limits.log_retain_bytes, 0, kMost,
            "Extra log retained so that replicas can catch up");
  add_limit(app, "--in-flight", limits.primary.max_in_flight_bytes, kOptionMiB, kOptionMiB << 10,
            "Pending writes above which writes are rejected as overloaded");
  add_limit(app, "--owed-replies", limits.primary.max_owed_bytes, kOptionMiB, kMost,
            "A shard's limit for pending replies, and for leases; half of it for open transactions");
  add_limit(app, "--max-value", limits.primary.max_value_bytes, 1, kMaxValueBytes, "Maximum value size");
}

void add_memory_options(CLI::App& app, DaemonOptions& options) {
  constexpr std::uint64_t kMostBudget = std::uint64_t{1} << 50;
  app.add_option(
         "--memory", options.memory.budget,
         "Memory for the whole node, apart from the page cache. Lowers the limits below unless you set "
         "them. Default: half of the machine's or the cgroup's memory")
      ->transform(size_in_bytes())
      ->check([](const std::string& text) {
        std::uint64_t bytes = 0;
        const bool is_valid =
            CLI::detail::lexical_cast(text, bytes) && bytes >= kLeastMemoryBudget && bytes <= kMostBudget;
        return is_valid ? "" : "must be at least 64MiB, with a unit as in 256MiB or 4GiB";
      })
      ->option_text("SIZE");
  Duration& idle_after = options.limits.copy.idle_after;
  idle_after = 10s;
  add_duration(
      app, "--idle-after", {100ms, 24h, "from 100ms to 24h, or 0 for never", true},
      [&idle_after](auto time) { idle_after = time; },
      "Time without writes after which a shard checkpoints, trims its log and releases memory; 0 for never")
      ->option_text("DURATION=10s");
}

void add_scrub_options(CLI::App& app, ScrubOptions& scrub) {
  scrub.interval = std::chrono::days(7);
  add_duration(
      app, "--scrub-interval",
      {1ms, std::chrono::milliseconds(kMaxTtlMs), "from 1ms to 100 years, or 0 for never", true},
      [&scrub](auto time) { scrub.interval = time; },
      "Time between two background checks of each shard's store; 0 for never")
      ->option_text("DURATION=7d");
  app.add_option("--scrub-rate", scrub.bytes_per_second,
                 "How much those checks read per second, for the whole node")
      ->transform(size_in_bytes())
      ->check(CLI::Range(kOptionMiB / 16, kOptionMiB << 20))
      ->option_text("SIZE=" + std::to_string(scrub.bytes_per_second / kOptionMiB) + "MiB");
}

void add_slow_options(CLI::App& app, DaemonOptions& options) {
  add_duration(
      app, "--slow-request", {1ms, 1min, "from 1ms to 1m, or 0 for none", true},
      [&options](auto time) { options.limits.primary.slow_request = options.slow.slow = time; },
      "Record requests that take this long, for distrikv slow; 0 for none")
      ->option_text("DURATION=100ms");
  app.add_option("--large-request", options.slow.large_bytes,
                 "Record requests and replies of this size too; 0 for none")
      ->transform(size_in_bytes())
      ->option_text("SIZE=1MiB");
}

/// Fills in the defaults that depend on the machine and on other options.
void choose_memory(const CLI::App& app, MemoryOptions& memory, CopyOptions& copy) {
  memory.is_explicit = app.count("--memory") > 0;
  memory.machine = machine_memory();
  if (!memory.is_explicit) memory.budget = default_memory_budget(memory.machine);
  const bool must_grow = copy.most_growth > 1;
  memory.keeps_memtable = must_grow || app.count("--memtable") > 0;
  memory.keeps_memtable_max = app.count("--memtable-max") > 0;
  memory.keeps_in_flight = app.count("--in-flight") > 0;
  memory.keeps_owed_replies = app.count("--owed-replies") > 0;
  if (app.count("--memtable-growth") + app.count("--memtable") + app.count("--memtable-max") == 0)
    copy.most_growth = memtable_growth(memory.budget, copy.freeze_bytes);
}

void choose_threads(DaemonOptions& options) {
  const ThreadCount chosen = choose_thread_count(options.threads, MachineCores(), options.memory.budget);
  options.limits.threads = chosen.count;
  options.limits.measures = std::make_shared<Measures>(chosen.count);
  options.threads_description = chosen.description;
}

/// What is wrong with limits that are each right, or nothing.
std::string contradiction(const NodeOptions& limits) {
  if (limits.copy.max_bytes < limits.copy.freeze_bytes) return "--memtable-max is less than --memtable";
  if (limits.primary.max_in_flight_bytes < limits.primary.max_value_bytes)
    return "--in-flight is less than --max-value: the largest values could never be written";
  return {};
}

void add_address_options(CLI::App& app, DaemonOptions& options) {
  const auto take_listen = [&options](const std::string& text) {
    const auto host = parse_listen_host(text);
    if (!host) throw CLI::ValidationError("--listen", host.error().message);
    options.listen = *host;
  };
  app.add_option_function<std::string>(
         "--listen", take_listen,
         "Listen here instead of on this node's host; 0.0.0.0 or :: for all addresses")
      ->option_text("HOST");
  const auto take_new_hosts = [&options](const std::vector<std::string>& entries) {
    const auto hosts = parse_new_hosts(entries);
    if (!hosts) throw CLI::ValidationError(hosts.error().message);
    options.new_hosts = *hosts;
  };
  app.add_option_function<std::vector<std::string>>("--new-hosts", take_new_hosts,
                                                    "Restart a cluster whose addresses have changed. Give "
                                                    "every node the same comma-separated list, once")
      ->option_text("NODE=HOST")
      ->delimiter(',');
}

void add_port_options(CLI::App& app, ServicePorts& ports) {
  constexpr const char* kUses[] = {"HTTP clients", "The CLI and the client libraries", "Replication",
                                   "Coordination between nodes", "Changes for ZeroMQ subscribers"};
  const auto defaults = node_addresses("localhost");
  for (std::size_t i = 0; i < ports.size(); ++i) {
    app.add_option(std::string("--") + kPortNames[i] + "-port", ports[i], kUses[i])
        ->transform(decimal_option())
        ->check(CLI::Range(1, int{UINT16_MAX}))
        ->option_text("PORT=" + std::to_string(parse_endpoint((*defaults)[i])->port))
        ->group("Ports of a one-node store, of --initial-hosts, or of a new node with --join");
  }
}

/// What the --initial options say, before they are checked together.
struct InitialInput {
  std::vector<std::string> hosts;
  std::uint32_t shards = 0;  // 0: one per host
  std::optional<std::uint32_t> min_in_sync;
  bool compression = false;
};

void add_initial_options(CLI::App& app, DaemonOptions& options, InitialInput& input) {
  const std::string group = "A cluster whose nodes all have the same options";
  auto* const hosts =
      app.add_option("--initial-hosts", input.hosts,
                     "Comma-separated hosts that form the cluster after --init. Other nodes join it")
          ->option_text("HOST")
          ->delimiter(',')
          ->excludes("--topology")
          ->group(group);
  app.add_option("--initial-shards", input.shards, "Shards of the new cluster (default: one per host)")
      ->transform(decimal_option())
      ->check(CLI::Range(1, static_cast<int>(kMaxShards)))
      ->option_text("N")
      ->needs(hosts)
      ->group(group);
  app.add_option("--initial-min-in-sync", input.min_in_sync, "Copies that must be in sync for a write")
      ->transform(decimal_option())
      ->option_text("N")
      ->needs(hosts)
      ->group(group);
  app.add_flag("--initial-compression", input.compression, "The new cluster compresses values on disk")
      ->needs(hosts)
      ->group(group);
  app.add_option("--cluster-name", options.cluster_name,
                 "Name of the new cluster (default: cluster). If set, an empty node joins no other")
      ->option_text("NAME")
      ->needs(hosts)
      ->group(group);
}

void check_ports(const ServicePorts& ports) {
  const auto endpoints = node_addresses("localhost", {}, ports);
  std::set<std::string> seen;
  for (const std::string& endpoint : *endpoints) {
    if (!seen.insert(endpoint).second)
      throw CLI::ValidationError("port " + std::to_string(parse_endpoint(endpoint)->port) +
                                 " would be used twice; a node needs five different ports");
  }
}

void choose_initial_cluster(const InitialInput& input, DaemonOptions& options) {
  if (input.hosts.empty()) return;
  auto initial = options_for_hosts(input.hosts);
  if (!initial) throw CLI::ValidationError("--initial-hosts", initial.error().message);
  if (input.shards != 0) initial->shards = input.shards;
  if (!options.cluster_name.empty()) initial->name = options.cluster_name;
  initial->min_in_sync = input.min_in_sync;
  initial->compression = input.compression;
  initial->ports = options.ports;
  if (const auto valid = generate_toml(*initial); !valid)
    throw CLI::ValidationError("the cluster of --initial-hosts", valid.error().message);
  options.initial = std::move(*initial);
}

/// Each option here can also come from the environment or the configuration file.
void add_options(CLI::App& app, DaemonOptions& options) {
  add_settings(app, options.warnings);
  app.add_option("--topology", options.topology,
                 "Initial topology (TOML). Later changes are saved in the data folder and take precedence")
      ->option_text("FILE");
  app.add_option("--join", options.join, "Get the topology from these nodes (comma-separated rpc endpoints)")
      ->option_text("HOST:PORT")
      ->delimiter(',')
      ->check([](const std::string& text) {
        const auto endpoint = read_endpoint(text);
        return endpoint ? "" : endpoint.error().message;
      });
  app.add_option("--host", options.host,
                 "Address or host name of a one-node store (default: 127.0.0.1). With --join: add this node "
                 "to the cluster "
                 "at this address. With --initial-hosts: this node's host (default: found from the machine's "
                 "name). A sole keeper listens here if it cannot use its registered address")
      ->option_text("ADDRESS");
  app.add_option("--clients", options.clients, "Host at which clients reach a new node (default: --host)")
      ->option_text("HOST");
  app.add_flag("--existing-cluster", options.limits.expects_cluster,
               "Never form a new cluster, even after --init");
  add_address_options(app, options);
  app.add_option("--zone", options.zone,
                 "This node's rack or availability zone. Replicas and keepers are placed in different ones")
      ->option_text("ZONE")
      ->check([](const std::string& zone) {
        const auto valid = check_zone_name(zone);
        return valid ? "" : valid.error().message;
      });
  app.add_option(
         "--node", options.node,
         "Name of this node in --topology or --join (default: the name in the data folder). Omit it for a "
         "new one-node store, whose node is always node-1")
      ->option_text("NAME")
      ->check([](const std::string& name) { return name.empty() ? "must name a node" : ""; });
  app.add_option("--data", options.data, "Data folder; created if missing")
      ->option_text("DIR")
      ->required()
      ->check([](const std::string& folder) { return folder.empty() ? "must name a folder" : ""; });
  auto* const credentials =
      app.add_option("--credentials", options.credentials,
                     "Encrypt and authenticate all ports, with this node's folder from distrikv credentials")
          ->option_text("DIR")
          ->check([](const std::string& folder) { return folder.empty() ? "must name a folder" : ""; });
  app.add_option("--security", options.security,
                 "allow, prefer or require (the default). To secure an open cluster, restart all nodes "
                 "with each in turn")
      ->check(CLI::IsMember({"allow", "prefer", "require"}))
      ->option_text("MODE")
      ->needs(credentials);
  app.add_flag("--insecure", options.insecure,
               "Serve beyond loopback without --credentials. Anybody who reaches the node can then read and "
               "delete all data");
  app.add_flag("--forward", options.forwards,
               "Forward /set, /get and /delete for other nodes' keys instead of redirecting, for example "
               "behind a load balancer");
  app.add_option("--allow-origin", options.allowed_origins,
                 "Allow browser requests (CORS) from these comma-separated origins, such as "
                 "https://app.example.org; * allows all")
      ->option_text("ORIGIN")
      ->delimiter(',');
  app.add_option("--log-level", options.log_level, "debug, info (the default), warning or error")
      ->check(CLI::IsMember({"debug", "info", "warning", "error"}))
      ->option_text("LEVEL");
  app.add_option("--log-format", options.log_format, "text (the default), or json: one object per line")
      ->check(CLI::IsMember({"text", "json"}))
      ->option_text("FORMAT");
  app.add_option("--threads", options.threads,
                 "Threads that serve requests: 1 (the default) to 64, or auto for one per core that the CPU "
                 "affinity, the cgroup and --memory allow")
      ->option_text("N|auto")
      ->check([](const std::string& setting) {
        const auto valid = check_thread_setting(setting);
        return valid ? "" : valid.error().message;
      });
  app.add_flag("--io-uring", options.io_uring,
               "Read and send for several HTTP connections in one system call, where the system allows it. "
               "On by default; --io-uring=false turns it off");
  add_memory_options(app, options);
  add_scrub_options(app, options.limits.scrub);
  add_slow_options(app, options);
  add_limits(app, options.limits);
  app.set_version_flag("--version", "distrikvd " DKV_VERSION);
  app.formatter(std::make_shared<HelpFormatter>());
  app.footer(
      "With --data alone, the node is a one-node store that can grow later.\n\n"
      "An option such as --log-level can also be set as DISTRIKVD_LOG_LEVEL in the environment, or as\n"
      "log-level in the --config file. The command line overrides the environment, which overrides the "
      "file.\n\n"
      "Exit codes: 0 clean shutdown, 1 internal failure, 2 usage error or invalid topology,\n3 port or data "
      "folder unavailable.");
}

}  // namespace

OptionsOutcome read_options(int argc, char** argv, DaemonOptions& options) {
  CLI::App app("Run one node of a distri-kv cluster", "distrikvd");
  add_options(app, options);
  app.add_flag("--init", options.init,
               "Let the data folder form a new cluster, and exit. Run it once for each first node. Without "
               "it, an empty node only joins, unless it is a one-node store on loopback");
  InitialInput initial;
  add_initial_options(app, options, initial);
  add_port_options(app, options.ports);
  try {
    app.parse(argc, argv);
    check_ports(options.ports);
    choose_initial_cluster(initial, options);
    if (const auto wrong = contradiction(options.limits); !wrong.empty()) throw CLI::ValidationError(wrong);
    options.limits.retains_idle_log = app.count("--log-retain") > 0;
    choose_memory(app, options.memory, options.limits.copy);
    choose_threads(options);
    if (const auto fits = check_memory_budget(options.memory, options.limits, 1);
        !fits && options.memory.is_explicit)
      throw CLI::ValidationError(fits.error().message);
  } catch (const CLI::ParseError& error) {
    app.failure_message([](const CLI::App* failed, const CLI::Error& why) {
      return without_tokens(CLI::FailureMessage::simple(failed, why));
    });
    return app.exit(error) == 0 ? OptionsOutcome::answered : OptionsOutcome::invalid;
  }
  return OptionsOutcome::run;
}

}  // namespace dkv
