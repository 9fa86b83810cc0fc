#include "gateway/cli/dev/temporary_node.hpp"

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <netinet/in.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "actors/runtime/inodes.hpp"
#include "gateway/cli/child_command.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/global_options.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"
#include "topology/generate.hpp"

namespace dkv::cli {

namespace {

Error node_start_error(const std::string& step) {
  return {Errc::io_error, "cannot " + step + ": " + std::strerror(errno)};
}

/// Prefers the one beside this program, which is of the same release, to the one in PATH.
std::string node_program() {
  std::error_code error;
  const auto beside = std::filesystem::read_symlink("/proc/self/exe", error).replace_filename("distrikvd");
  return !error && ::access(beside.c_str(), X_OK) == 0 ? beside.string() : "distrikvd";
}

}  // namespace

Result<void> TemporaryNode::start() {
  for (const char* name : kPortNames) {
    if (auto reserved = reserve_port(name); !reserved) return reserved;
  }
  const char* const named = std::getenv("TMPDIR");
  const std::string base = named != nullptr && *named != '\0' ? named : "/tmp";
  folder_ = base + "/distrikv-dev-XXXXXX";
  if (::mkdtemp(folder_.data()) == nullptr) {
    const std::string why = file_failure_text(errno, folder_);
    return Error{Errc::io_error, "cannot create a folder in " + base + ": " + why};
  }
  const pid_t parent = ::getpid();
  // Before the fork, so that the guard misses no SIGTERM even if this process ignores it.
  sigset_t all;
  sigset_t previous;
  sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, &previous);
  const pid_t guard = ::fork();
  if (guard == 0) run_guard(parent, all);
  ::sigprocmask(SIG_SETMASK, &previous, nullptr);
  if (guard < 0) {
    const Error error = node_start_error("start a process");
    delete_folder();
    return error;
  }
  guard_ = guard;
  return {};
}

TemporaryNode::~TemporaryNode() {
  if (guard_ == 0) return;
  ::kill(guard_, SIGTERM);
  reap_guard(0);
}

bool TemporaryNode::is_running() {
  if (guard_ != 0) reap_guard(WNOHANG);
  return guard_ != 0;
}

bool TemporaryNode::serves() const {
  if (!accepts_connections(endpoint("http"))) return false;
  Observer observer(ClientOptions{.seeds = {endpoint("rpc")}, .credentials = ""});
  const auto view = look_at_cluster(observer);
  return view && view->server_of(view->topology->shards.front().id) != nullptr;
}

std::string TemporaryNode::endpoint(const std::string& port_name) const {
  return "127.0.0.1:" + ports_.at(port_name);
}

/// While the socket is bound, the kernel picks its port for no other program. The node can still listen
/// there, because both set SO_REUSEADDR and this one does not listen.
Result<void> TemporaryNode::reserve_port(const std::string& name) {
  Descriptor holder(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int on = 1;
  if (holder.get() < 0 || ::setsockopt(holder.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      ::bind(holder.get(), generic, size) != 0 || ::getsockname(holder.get(), generic, &size) != 0)
    return node_start_error("find a free port on 127.0.0.1");
  ports_[name] = std::to_string(ntohs(address.sin_port));
  reservations_.push_back(std::move(holder));
  return {};
}

std::vector<std::string> TemporaryNode::command_line() const {
  // Under a seccomp filter, the test for io_uring prints a line at every log level, and may be fatal.
  std::vector<std::string> words{node_program(), "--data=" + folder_, "--log-level=error",
                                 "--io-uring=false"};
  for (const auto& [name, port] : ports_) words.insert(words.end(), {"--" + name + "-port", port});
  return words;
}

void TemporaryNode::run_guard(pid_t parent, const sigset_t& blocked) const {
  ::setsid();
  ::prctl(PR_SET_NAME, "dkv-dev-guard");  // so that `killall distrikv` spares it
  ::prctl(PR_SET_PDEATHSIG, SIGTERM);
  const pid_t guard = ::getpid();
  const pid_t node = ::getppid() == parent ? ::fork() : -1;
  if (node == 0) {
    ::unsetenv("NOTIFY_SOCKET");  // under systemd, it belongs to the command
    sigset_t none;
    sigemptyset(&none);
    become_command(command_line(), guard, none);
  }
  while (node > 0 && ::waitpid(node, nullptr, WNOHANG) == 0) {
    // A clean stop would only save data that is about to be deleted.
    if (::sigwaitinfo(&blocked, nullptr) == SIGTERM) ::kill(node, SIGKILL);
  }
  delete_folder();
  ::_exit(0);
}

void TemporaryNode::reap_guard(int wait_options) {
  int status = 0;
  if (::waitpid(guard_, &status, wait_options) == 0) return;
  guard_ = 0;
  if (WIFSIGNALED(status)) delete_folder();
}

void TemporaryNode::delete_folder() const {
  std::error_code error;
  std::filesystem::remove_all(folder_, error);
  if (error) warn("cannot delete " + folder_ + ": " + error.message());
}

}  // namespace dkv::cli
