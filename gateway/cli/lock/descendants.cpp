#include "gateway/cli/lock/descendants.hpp"

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <sys/wait.h>
#include <unistd.h>

#include "gateway/cli/wait.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::milliseconds kKillRoundPause{10};

/// All processes, by their parents.
std::multimap<pid_t, pid_t> read_process_tree() {
  std::multimap<pid_t, pid_t> children;
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc", error), end; entry != end; entry.increment(error)) {
    const pid_t pid = std::atoi(entry->path().filename().c_str());
    std::string stat;  // "PID (NAME) STATE PARENT ...", where NAME may hold any character
    if (pid == 0 || !std::getline(std::ifstream(entry->path() / "stat"), stat, '\0')) continue;
    char state = 0;
    pid_t parent = 0;
    if (std::istringstream(stat.substr(stat.rfind(')') + 1)) >> state >> parent)
      children.emplace(parent, pid);
  }
  return children;
}

}  // namespace

bool can_find_descendants() {
  std::error_code error;
  return std::filesystem::read_symlink("/proc/self", error) == std::to_string(::getpid());
}

std::vector<pid_t> descendants(const std::vector<pid_t>& spared) {
  auto children = read_process_tree();
  std::vector<pid_t> found{::getpid()};
  for (std::size_t i = 0; i < found.size(); ++i) {
    while (const auto child = children.extract(found[i])) {
      if (std::ranges::count(spared, child.mapped()) == 0) found.push_back(child.mapped());
    }
  }
  found.erase(found.begin());
  return found;
}

bool reap_children(pid_t watched, const std::function<void(int)>& on_end) {
  int status = 0;
  pid_t pid = 0;
  while ((pid = ::waitpid(-1, &status, WNOHANG)) > 0) {
    if (pid == watched) on_end(status);
  }
  return pid == 0;
}

void terminate_descendants() {
  for (const pid_t pid : descendants()) {
    ::kill(pid, SIGTERM);
    ::kill(pid, SIGCONT);
  }
}

void kill_descendants(const std::vector<pid_t>& spared) {
  // A process may fork between the search and the signal, so search again.
  for (auto left = descendants(spared); !left.empty(); left = descendants(spared)) {
    for (const pid_t pid : left) ::kill(pid, SIGKILL);
    Wait(Wait::kSilent).pause(kKillRoundPause);
    for (const pid_t pid : left) ::waitpid(pid, nullptr, WNOHANG);
  }
}

}  // namespace dkv::cli
