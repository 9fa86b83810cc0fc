// `distrikv dev`: gives a command, or a person, a temporary store.
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <sys/wait.h>
#include <unistd.h>
#include <utility>

#include "gateway/cli/child_command.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/dev/temporary_node.hpp"
#include "gateway/cli/wait.hpp"

namespace dkv::cli {

namespace {

/// Only a hung disk or an overloaded machine comes near it.
constexpr std::chrono::minutes kDevStartTimeout{2};
constexpr std::chrono::milliseconds kDevStartInterval{10};
constexpr const char* kDevNodeExited = "the temporary node has exited";

/// Any of them may hold the address or the credentials of a real cluster.
void unset_cluster_variables() {
  std::vector<std::string> names;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    if (text.starts_with("DISTRIKV_") || text.starts_with("DISTRIKVD_"))
      names.emplace_back(text.substr(0, text.find('=')));
  }
  for (const std::string& name : names) ::unsetenv(name.c_str());
}

class DevCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "dev",
        .summary = "Run a command, such as your tests, with a temporary store",
        .details =
            "Starts an empty one-node store on free ports of 127.0.0.1, runs COMMAND, and deletes the store. "
            "COMMAND finds it in DISTRIKV_NODES and DISTRIKV_URL. All other DISTRIKV_ and DISTRIKVD_ "
            "variables are removed.\n\nWithout a command, it prints the addresses and serves until Ctrl-C.",
        .examples =
            "distrikv dev -- pytest\n"
            "distrikv dev -- go test ./...\n"
            "distrikv dev\n",
        .exit_codes =
            "the command's own, or 2 usage error, 3 the node failed, 126 the command cannot be executed, "
            "127 it does not exist",
        .globals = Globals::json};
  }

  void declare(Usage& usage) override {
    usage.trailing("COMMAND", misplaced_, "The command and its arguments, if any");
  }

  std::vector<std::string>* trailing_words() override { return &command_; }

  Result<int> run(const GlobalOptions& options) override {
    if (!misplaced_.empty())
      return Error{Errc::bad_request, "put the command after --, as in: distrikv dev -- COMMAND"};
    unset_cluster_variables();
    const CommandSignals signals;
    const auto status = run_with_node(signals, options.json);
    if (!status) return status.error();
    return signals.exit_like(*status);
  }

 private:
  // These return a status as waitpid() does.

  Result<int> run_with_node(const CommandSignals& signals, bool json) const {
    TemporaryNode node;
    if (const auto started = node.start(); !started) return started.error();
    const std::string nodes = node.endpoint("rpc");
    const std::string url = "http://" + node.endpoint("http");
    ::setenv("DISTRIKV_NODES", nodes.c_str(), 1);
    ::setenv("DISTRIKV_URL", url.c_str(), 1);
    for (const Wait wait("the node", kDevStartTimeout);;) {
      const bool serves = node.serves();
      if (const int signal = signals.take().si_signo; signal != 0) return W_EXITCODE(0, signal);
      if (!node.is_running()) return Error{Errc::unavailable, kDevNodeExited};
      if (serves) break;
      if (!wait.try_pause(kDevStartInterval))
        return Error{Errc::unavailable, "the temporary node did not start in time"};
    }
    if (!command_.empty()) return run_child(node, signals);
    print_answer(json, {{"nodes", nodes}, {"url", url}},
                 "export DISTRIKV_NODES=" + nodes + " DISTRIKV_URL=" + url);
    return serve(node, signals);
  }

  static Result<int> serve(TemporaryNode& node, const CommandSignals& signals) {
    if (std::fflush(stdout) != 0) return 0;  // the parser reports it
    print_escaped("The store is ready. Press Ctrl-C to stop it and delete its data.", stderr);
    while (node.is_running()) {
      if (signals.wait().si_signo != 0) return 0;
    }
    return Error{Errc::unavailable, kDevNodeExited};
  }

  Result<int> run_child(TemporaryNode& node, const CommandSignals& signals) const {
    const pid_t parent = ::getpid();
    const pid_t child = ::fork();
    if (child < 0)
      return Error{Errc::io_error, std::string("cannot start the command: ") + std::strerror(errno)};
    if (child == 0) become_command(command_, parent, signals.original_mask());
    int status = 0;
    for (bool has_warned = false; ::waitpid(child, &status, WNOHANG) == 0;) {
      const siginfo_t signal = signals.wait();
      if (signal.si_signo != 0) forward_signal(child, signal.si_signo, is_typed_signal(signal), ::getpgrp());
      if (!node.is_running() && !std::exchange(has_warned, true)) warn(kDevNodeExited);
    }
    return status;
  }

  std::vector<std::string> misplaced_;  // words before --
  std::vector<std::string> command_;
};

}  // namespace

void add_dev_command(Commands& commands) { add<DevCommand>(commands); }

}  // namespace dkv::cli
