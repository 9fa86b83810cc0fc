#include "gateway/server/node/daemon.hpp"

#include <cerrno>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <optional>
#include <pthread.h>
#include <signal.h>
#include <string>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/timespec.hpp"
#include "actors/runtime/zmq/shared.hpp"
#include "gateway/common/folder/data_folder.hpp"
#include "gateway/common/folder/saved_state.hpp"
#include "gateway/common/folder/unreadable_files.hpp"
#include "gateway/common/program/open_file_limit.hpp"
#include "gateway/common/program/standard_streams.hpp"
#include "gateway/server/http/server/socket_batch.hpp"
#include "gateway/server/node/bootstrap/addresses.hpp"
#include "gateway/server/node/bootstrap/exposure.hpp"
#include "gateway/server/node/bootstrap/first_topology.hpp"
#include "gateway/server/node/bootstrap/forgotten_node.hpp"
#include "gateway/server/node/bootstrap/founding.hpp"
#include "gateway/server/node/bootstrap/one_node_store.hpp"
#include "gateway/server/node/bootstrap/own_host.hpp"
#include "gateway/server/node/bootstrap/zone_announcer.hpp"
#include "gateway/server/node/logging.hpp"
#include "gateway/server/node/memory/memory_budget.hpp"
#include "gateway/server/node/node.hpp"
#include "gateway/server/node/options.hpp"
#include "gateway/server/node/repair/unreadable_page.hpp"
#include "gateway/text/utf8_prefix.hpp"

namespace dkv {
namespace {

constexpr int kClean = 0;
constexpr int kInternalFailure = 1;
constexpr int kUsage = 2;
constexpr int kNotOurs = 3;  // a port or data folder in use, of another node, not writable

/// How often a node looks whether it still has something to serve.
constexpr Duration kHealthInterval = 1s;
/// Other threads send this to end that interval early.
constexpr int kWakeSignal = SIGURG;
/// The other signals that the node takes. glibc can name them only since 2.32.
const std::map<int, std::string> kSignalNames{{SIGTERM, "SIGTERM"},
                                              {SIGINT, "SIGINT"},
                                              {SIGHUP, "SIGHUP"},
                                              {SIGUSR1, "SIGUSR1"},
                                              {SIGUSR2, "SIGUSR2"}};

/// Before the first thread, so that all inherit it: signals are taken by sigtimedwait only. SIGHUP and those
/// for users come from tools that mean well, and would end the process.
sigset_t block_signals() {
  sigset_t taken;
  sigemptyset(&taken);
  sigaddset(&taken, kWakeSignal);
  for (const auto& [number, name] : kSignalNames) sigaddset(&taken, number);
  pthread_sigmask(SIG_BLOCK, &taken, nullptr);
  signal(SIGPIPE, SIG_IGN);
  handle_unreadable_pages(kInternalFailure);
  return taken;
}

int exit_code_of(const Node::Failure& failure) {
  if (failure.of_data_folder || failure.error.code == Errc::in_use) return kNotOurs;
  // An address that is not of this machine.
  return failure.error.code == Errc::bad_request ? kUsage : kInternalFailure;
}

/// systemd drops a whole message of more than 4,096 bytes, and a status that is not UTF-8.
std::string systemd_status(const std::string& text) {
  constexpr std::size_t kMaxStatusBytes = 512;
  if (text.size() <= kMaxStatusBytes) return single_line(text);
  return single_line(utf8_prefix(text, kMaxStatusBytes)) + "...";
}

/// Sends assignments and a status line in the protocol of sd_notify(3). Does nothing outside systemd.
/// Returns false if the receiver's queue stays full, so that the message is worth repeating.
bool notify_systemd(const std::string& assignments, const std::string& status) {
  const char* const variable = std::getenv("NOTIFY_SOCKET");
  const std::string_view path = variable != nullptr ? variable : "";
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  if (path.empty() || path.size() > sizeof address.sun_path) return true;
  path.copy(address.sun_path, path.size());
  if (path.front() == '@') address.sun_path[0] = '\0';  // an abstract socket
  const std::string message = assignments + "STATUS=" + systemd_status(status);
  const Descriptor sender(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  constexpr timeval kSendTimeout{.tv_sec = 0, .tv_usec = 100'000};
  ::setsockopt(sender.get(), SOL_SOCKET, SO_SNDTIMEO, &kSendTimeout, sizeof kSendTimeout);
  const ssize_t sent =
      ::sendto(sender.get(), message.data(), message.size(), MSG_NOSIGNAL, reinterpret_cast<sockaddr*>(&address),
               static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size()));
  return sent >= 0 || (errno != EAGAIN && errno != EINTR);
}

int end_as_removed() {
  // An exit before READY counts as a failure, and systemd would restart the node for ever.
  // It ignores READY in a message that also says STOPPING.
  for (const char* state : {"READY=1\n", "STOPPING=1\n"}) notify_systemd(state, "removed from the cluster");
  log_line(LogLevel::info,
           "the cluster has removed this node; exiting. To add it again, start it with an empty data folder, "
           "--join and --host, or --initial-hosts. Keep its old folder until you are sure that the cluster has "
           "all its writes: distrikv export --data reads it");
  return kClean;
}

/// Returns 0 at the deadline. A CPU limiter that sends SIGSTOP and SIGCONT interrupts the wait many times.
int wait_for_signal(const sigset_t& taken, TimePoint deadline) {
  for (Duration left; (left = deadline - runtime::boot_now()) > Duration{};) {
    const timespec limit = to_timespec(left);
    if (const int number = sigtimedwait(&taken, nullptr, &limit); number > 0) return number;
  }
  return 0;
}

/// Reports readiness to systemd. Returns at a signal to stop, or when nothing is left to serve. No exit code:
/// the node must restart.
std::optional<int> wait_for_end(Node& node, const sigset_t& taken) {
  for (bool has_sent_ready = false;;) {
    if (!has_sent_ready) has_sent_ready = notify_systemd("READY=1\n", node.description());
    const int number = wait_for_signal(taken, runtime::boot_now() + kHealthInterval);
    if (number > 0 && number != kWakeSignal) {
      const std::string& name = kSignalNames.at(number);
      if (number == SIGTERM || number == SIGINT) {
        log_line(LogLevel::info, "stopping on " + name);
        notify_systemd("STOPPING=1\n", "handing over and stopping");
        node.drain();
        return kClean;
      }
      log_line(LogLevel::info, name +
                                   " ignored: options and the topology file are read only at startup, and "
                                   "credentials whenever they change");
      continue;
    }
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
      case Node::State::moved:
      case Node::State::marked:
        return std::nullopt;
      case Node::State::outdated:
        log_line(LogLevel::warning,
                 "this node's topology is out of date; restarting with the cluster's topology");
        return std::nullopt;
    }
  }
}

/// For a search that may take long and leaves nothing half written: a stop signal ends the process at once.
template <class Search>
auto interruptibly(const Search& search) {
  sigset_t stops;
  sigemptyset(&stops);
  for (const int number : {SIGTERM, SIGINT}) {
    sigaddset(&stops, number);
    signal(number, [](int) { _exit(kClean); });
  }
  pthread_sigmask(SIG_UNBLOCK, &stops, nullptr);
  auto found = search();
  pthread_sigmask(SIG_BLOCK, &stops, nullptr);
  return found;
}

void log_warning(const std::string& text) { log_line(LogLevel::warning, text); }

Result<FirstTopology> find_topology(const DaemonOptions& options, const NodeSecurity& security,
                                    const ReportedTopology& discovered) {
  TopologySources sources{.security = security,
                          .options = options,
                          .say = [](const std::string& text) { log_line(LogLevel::info, text); },
                          .discovered = discovered,
                          .listen = {options.listen, options.host, log_warning, options.initial.has_value(),
                                     is_confined_to_loopback(options)}};
  return interruptibly([&]() -> Result<FirstTopology> {
    auto first = first_topology(sources);
    if (!first || !first->is_removed) return first;
    const auto joined = rejoin_if_forgotten(sources, *first->topology);
    if (!joined) return joined.error();
    sources.discovered = *joined;
    return joined->topology ? first_topology(sources) : first;
  });
}

SecurityMode security_mode(const std::string& name) {
  if (name == name_of(SecurityMode::allow)) return SecurityMode::allow;
  return name == name_of(SecurityMode::prefer) ? SecurityMode::prefer : SecurityMode::require;
}

int fail(const Error& error, int code) {
  log_line(LogLevel::error, error.message);
  notify_systemd("", error.message);
  return code;
}

/// Names the option for a port that is in use, unless a file or a running cluster has decided the ports.
Error with_port_option(const Node::Failure& failure, const DaemonOptions& options, const FirstTopology& first) {
  const Topology& topology = *first.topology;
  if (failure.error.code != Errc::in_use || failure.of_data_folder || !options.topology.empty() ||
      topology.is_changed() || topology.nodes.size() > 1)
    return failure.error;
  const auto free = check_addresses(topology.nodes.front(), first.address, true);
  return !free && free.error().code == Errc::in_use ? free.error() : failure.error;
}

Result<void> choose_node_name(DaemonOptions& options) {
  if (options.initial && !DataFolder::is_taken(options.data))
    return interruptibly([&] { return choose_own_host(options, log_warning); });
  if (!options.node.empty()) return {};
  if (DataFolder::is_taken(options.data)) {
    const auto owner = DataFolder::owner(options.data);
    if (!owner) return owner.error();
    options.node = *owner;
    return {};
  }
  if (!options.topology.empty() || !options.join.empty())
    return Error{Errc::bad_request, "--node is required for a new node with --topology or --join"};
  options.node = kOneNodeName;
  return {};
}

/// At every log level, because it may be the node's last line.
void announce_probe() {
  log_audit_line(
      "testing io_uring in a child process; if the seccomp filter kills this node now, start it with "
      "--io-uring=false");
}

int init_data_folder(const DaemonOptions& options) {
  const auto done = allow_founding(options);
  if (!done) {
    std::fprintf(stderr, "distrikvd: %s\n", done.error().message.c_str());
    return kNotOurs;
  }
  std::puts(done->c_str());
  return kClean;
}

int run(DaemonOptions& options) {
  configure_allocator(options.memory.budget);
  const sigset_t taken = block_signals();
  raise_open_file_limit();
  set_up_logging(options.log_level, options.log_format == "json");
  if (options.io_uring) (void)http::SocketBatch::probe(announce_probe);  // before any thread, store or port exists
  start_log_thread();
  for (const std::string& warning : options.warnings) log_line(LogLevel::warning, warning);
  replace_unreadable_files(options.data, log_warning);
  if (auto meant = check_credentials_variable(options); !meant) return fail(meant.error(), kUsage);
  if (auto named = choose_node_name(options); !named)
    return fail(named.error(), named.error().code == Errc::bad_request ? kUsage : kNotOurs);
  // Before --join can add the node to a cluster.
  if (auto usable = DataFolder::check(options.data, options.node, std::nullopt); !usable)
    return fail(usable.error(), kNotOurs);
  auto security =
      NodeSecurity::load(options.credentials, security_mode(options.security), log_line, log_audit_line);
  if (!security) return fail(security.error(), kUsage);
  ConditionLog conditions(log_line);
  ReportedTopology discovered;
  std::optional<int> code;
  while (!code) {
    notify_systemd("", "starting");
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
        Node::start({*security, conditions, options, *first, log_line, [] { kill(getpid(), kWakeSignal); },
                     dropped_log_lines},
                    failure);
    if (node == nullptr) return fail(with_port_option(failure, options, *first), exit_code_of(failure));
    log_line(LogLevel::info, "ready: " + node->description());
    const auto announcer =
        announce_zone(*node, *first->topology->find_node(options.node), options.zone, log_line);
    code = wait_for_end(*node, taken);
    discovered = node->discovered();
  }
  log_line(LogLevel::info, "stopped");
  return *code;
}

}  // namespace

int run_daemon(int argc, char** argv) {
  keep_standard_streams();
  DaemonOptions options;
  if (const auto outcome = read_options(argc, argv, options); outcome != OptionsOutcome::run)
    return outcome == OptionsOutcome::answered ? kClean : kUsage;
  try {
    return options.init ? init_data_folder(options) : run(options);
  } catch (const std::exception& error) {
    std::fprintf(stderr, "distrikvd failed: %s\n", error.what());
    return kInternalFailure;
  }
}

}  // namespace dkv
