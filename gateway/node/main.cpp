// distrikvd: runs one node of a cluster. gateway/docs/configuration.md has the options and the
// exit codes.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <malloc.h>
#include <memory>
#include <optional>
#include <pthread.h>
#include <signal.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <string>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "gateway/help_formatter.hpp"
#include "gateway/node/data_folder.hpp"
#include "gateway/node/first_topology.hpp"
#include "gateway/node/machine_memory.hpp"
#include "gateway/node/node.hpp"
#include "gateway/node/saved_state.hpp"
#include "gateway/node/unreadable_page.hpp"
#include "gateway/standard_streams.hpp"
#include "messages/limits.hpp"
#include "topology/endpoint.hpp"

namespace dkv {
namespace {

constexpr int kClean = 0;
constexpr int kInternalFailure = 1;
constexpr int kUsage = 2;
constexpr int kNotOurs = 3;  // a port or data folder in use, of another node, not writable

/// How often a node looks whether it still has something to serve.
constexpr timespec kHealthInterval{1, 0};
/// Other threads send this to end that interval early.
constexpr int kWakeSignal = SIGURG;

struct Options {
  std::string topology;
  std::vector<std::string> join;
  std::string host;
  std::string clients;
  std::string node;
  std::string data;
  std::string credentials;
  std::string security = "require";
  std::string log_level = "info";
  NodeOptions limits;
  bool forwards = false;
  std::vector<std::string> allowed_origins;
};

constexpr std::uint64_t kMiB = 1 << 20;

/// Before the first thread, so that all inherit it: signals are taken by sigtimedwait only. SIGHUP and those
/// for users come from tools that mean well, and would end the process.
sigset_t block_signals() {
  sigset_t taken;
  sigemptyset(&taken);
  for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2, kWakeSignal}) sigaddset(&taken, number);
  pthread_sigmask(SIG_BLOCK, &taken, nullptr);
  signal(SIGPIPE, SIG_IGN);
  end_on_unreadable_page(kInternalFailure);
  return taken;
}

/// Connections and sockets are descriptors: take as many as we may have.
void raise_descriptor_limit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
}

/// Large values go back to the system when they are freed. Left to itself glibc raises this threshold with
/// the first large block and then keeps what the threads have freed: 60 answers of 16 MiB held 750 MB.
void give_large_blocks_back() {
  constexpr int kLargeBlockBytes = 1 << 20;
  mallopt(M_MMAP_THRESHOLD, kLargeBlockBytes);
}

void set_up_logging(const std::string& level) {
  auto logger = spdlog::stderr_logger_mt("distrikvd");
  logger->set_pattern("%Y-%m-%dT%H:%M:%S.%e%z %l %v");
  logger->set_level(spdlog::level::from_str(level));
  spdlog::set_default_logger(std::move(logger));
}

/// One line per event, whatever the text holds.
void log_line(LogLevel level, std::string_view text) {
  std::string line(text);
  std::replace_if(
      line.begin(), line.end(), [](unsigned char c) { return c < 0x20; }, ' ');
  switch (level) {
    case LogLevel::info:
      return spdlog::info("{}", line);
    case LogLevel::warning:
      return spdlog::warn("{}", line);
    case LogLevel::error:
      return spdlog::error("{}", line);
  }
}

int exit_code(const Node::Failure& failure) {
  if (failure.of_data_folder || failure.error.code == Errc::in_use) return kNotOurs;
  // An address that is not of this machine.
  return failure.error.code == Errc::bad_request ? kUsage : kInternalFailure;
}

int end_as_removed() {
  log_line(LogLevel::info,
           "the cluster has removed this node; exiting. To add it again, start it with an empty data folder, "
           "--join and --host");
  return kClean;
}

/// Until a signal to stop, or until nothing is left to serve. No exit code: the node must restart.
std::optional<int> wait_for_end(Node& node, const sigset_t& taken) {
  for (;;) {
    const int number = sigtimedwait(&taken, nullptr, &kHealthInterval);
    if (number > 0 && number != kWakeSignal) {
      const std::string name = std::string("SIG") + sigabbrev_np(number);
      if (number == SIGTERM || number == SIGINT) {
        log_line(LogLevel::info, "stopping on " + name);
        node.drain();
        return kClean;
      }
      log_line(LogLevel::info, name +
                                   " ignored: options and the topology file are read only at startup, and "
                                   "credentials whenever they change");
      continue;
    }
    if (number < 0 && errno != EAGAIN) continue;
    switch (node.tend()) {
      case Node::State::serves:
        break;
      case Node::State::failed:
        log_line(LogLevel::error, "every shard on this node has failed (see the errors above); exiting");
        return kInternalFailure;
      case Node::State::removed:
        return end_as_removed();
      case Node::State::rekeyed:
        log_line(LogLevel::warning,
                 "the node key that this node listens with was dropped; restarting with the new one");
        return std::nullopt;
      case Node::State::outdated:
        log_line(LogLevel::warning,
                 "this node's topology is out of date; restarting with the cluster's topology");
        return std::nullopt;
    }
  }
}

/// The search can take 30 s. It writes nothing, so a stop signal ends the process at once.
Result<FirstTopology> find_topology(const Options& options, const NodeSecurity& security,
                                    TopologyPtr discovered) {
  sigset_t stops;
  sigemptyset(&stops);
  for (const int number : {SIGTERM, SIGINT}) {
    sigaddset(&stops, number);
    signal(number, [](int) { _exit(kClean); });
  }
  pthread_sigmask(SIG_UNBLOCK, &stops, nullptr);
  auto first = first_topology({.security = security,
                               .node = options.node,
                               .data = options.data,
                               .file = options.topology,
                               .join = options.join,
                               .host = options.host,
                               .clients = options.clients,
                               .say = [](const std::string& text) { log_line(LogLevel::info, text); },
                               .discovered = std::move(discovered)});
  pthread_sigmask(SIG_BLOCK, &stops, nullptr);
  return first;
}

SecurityMode security_mode(const std::string& name) {
  if (name == name_of(SecurityMode::allow)) return SecurityMode::allow;
  return name == name_of(SecurityMode::prefer) ? SecurityMode::prefer : SecurityMode::require;
}

int fail(const Error& error, int code) {
  log_line(LogLevel::error, error.message);
  return code;
}

int run(const Options& options) {
  give_large_blocks_back();
  const sigset_t taken = block_signals();
  raise_descriptor_limit();
  set_up_logging(options.log_level);
  // Before --join can add the node to a cluster.
  if (auto usable = DataFolder::check(options.data, options.node, std::nullopt); !usable)
    return fail(usable.error(), kNotOurs);
  auto security = NodeSecurity::load(options.credentials, security_mode(options.security), log_line);
  if (!security) return fail(security.error(), kUsage);
  TopologyPtr discovered;
  std::optional<int> code;
  while (!code) {
    const auto first = find_topology(options, *security, discovered);
    if (!first) return fail(first.error(), first.error().code == Errc::in_use ? kNotOurs : kUsage);
    if (first->is_removed) {
      // The next start then knows it without asking.
      if (const auto locked = DataFolder::inspect(options.data))
        (void)save_topology(options.data, *first->topology);
      return end_as_removed();
    }
    Node::Failure failure;
    const auto node =
        Node::start({*security, first->topology, options.node, options.data, options.limits, options.forwards,
                     options.allowed_origins, log_line, [] { kill(getpid(), kWakeSignal); }, first->accepted,
                     first->starts_empty, options.host},
                    failure);
    if (node == nullptr) return fail(failure.error, exit_code(failure));
    log_line(LogLevel::info, "ready: " + node->description());
    code = wait_for_end(*node, taken);
    discovered = node->discovered();
  }
  log_line(LogLevel::info, "stopped");
  return *code;
}

template <class Bytes>
void add_limit(CLI::App& app, const char* name, Bytes& value, std::uint64_t least, std::uint64_t most,
               const std::string& what) {
  app.add_option(name, value, what)
      ->transform(CLI::AsSizeValue(false))
      ->check(CLI::Range(least, most))
      ->option_text("SIZE=" + std::to_string(value / kMiB) + "MiB")
      ->group("Limits per shard on this node (SIZE is in bytes, KiB, MiB or GiB)");
}

void add_limits(CLI::App& app, NodeOptions& limits) {
  constexpr std::uint64_t kMost = kMiB << 20;
  add_limit(app, "--memtable", limits.copy.freeze_bytes, kMiB, kMost,
            "Memtable size that triggers a checkpoint");
  add_limit(app, "--memtable-log", limits.copy.freeze_log_bytes, kMiB, kMost,
            "Log growth that triggers a checkpoint; bounds replay at restart");
  add_limit(app, "--memtable-max", limits.copy.max_bytes, kMiB, kMost,
            "Memtable size above which writes are rejected as overloaded");
  app.add_option("--memtable-growth", limits.copy.most_growth,
                 "Maximum factor (1 to 64) by which --memtable and --memtable-max grow with the store. "
                 "Default: what fits in 10% of memory, or 1 if either is set")
      ->option_text("N")
      ->check(CLI::Range(1, 64));
  add_limit(app, "--log-segment", limits.log_segment_bytes, kMiB, kMiB << 10, "Size of a log file");
  add_limit(app, "--log-retain", limits.log_retain_bytes, 0, kMost,
            "Extra log retained so that replicas can catch up");
  add_limit(app, "--in-flight", limits.primary.max_in_flight_bytes, kMiB, kMiB << 10,
            "Pending writes above which writes are rejected as overloaded");
  add_limit(app, "--owed-replies", limits.primary.max_owed_bytes, kMiB, kMost,
            "Pending replies above which requests are rejected as overloaded");
  add_limit(app, "--max-value", limits.primary.max_value_bytes, 1, kMaxValueBytes, "Maximum value size");
}

/// Where nothing else was asked for, memtables grow as far as the machine has room.
void choose_growth(const CLI::App& app, CopyOptions& limits) {
  if (app.count("--memtable-growth") + app.count("--memtable") + app.count("--memtable-max") == 0)
    limits.most_growth = memtable_growth(machine_memory(), limits.freeze_bytes);
}

/// What is wrong with limits that are each right, or nothing.
std::string contradiction(const NodeOptions& limits) {
  if (limits.copy.max_bytes < limits.copy.freeze_bytes) return "--memtable-max is less than --memtable";
  if (limits.primary.max_in_flight_bytes < limits.primary.max_value_bytes)
    return "--in-flight is less than --max-value: the largest values could never be written";
  return {};
}

void add_options(CLI::App& app, Options& options) {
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
                 "With --join: add this node to the cluster at this address. A sole keeper listens here if "
                 "it cannot use its registered address")
      ->option_text("ADDRESS");
  app.add_option("--clients", options.clients, "Host at which clients reach a new node (default: --host)")
      ->option_text("HOST");
  app.add_option("--node", options.node, "Name of this node")->option_text("NAME")->required();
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
  app.add_flag("--forward", options.forwards,
               "Forward HTTP requests for other nodes' keys instead of redirecting, for example behind a "
               "load balancer");
  app.add_option("--allow-origin", options.allowed_origins,
                 "Allow browser requests (CORS) from these comma-separated origins, such as "
                 "https://app.example.org; * allows all")
      ->option_text("ORIGIN")
      ->delimiter(',');
  app.add_option("--log-level", options.log_level, "debug, info (the default), warning or error")
      ->check(CLI::IsMember({"debug", "info", "warning", "error"}))
      ->option_text("LEVEL");
  add_limits(app, options.limits);
  app.set_version_flag("--version", "distrikvd " DKV_VERSION);
  app.formatter(std::make_shared<HelpFormatter>());
  app.footer(
      "Exit codes: 0 clean shutdown, 1 internal failure, 2 usage error or invalid topology,\n3 port or data "
      "folder unavailable.");
}

}  // namespace
}  // namespace dkv

int main(int argc, char** argv) {
  dkv::keep_standard_streams();
  dkv::Options options;
  CLI::App app("Run one node of a distri-kv cluster", "distrikvd");
  dkv::add_options(app, options);
  try {
    app.parse(argc, argv);
    if (const auto wrong = dkv::contradiction(options.limits); !wrong.empty())
      throw CLI::ValidationError(wrong);
    dkv::choose_growth(app, options.limits.copy);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? dkv::kClean : dkv::kUsage;
  }
  try {
    return dkv::run(options);
  } catch (const std::exception& error) {
    std::fprintf(stderr, "distrikvd failed: %s\n", error.what());
    return dkv::kInternalFailure;
  }
}
