// A one-node store on free loopback ports, with a temporary data folder. It runs below a guard process, which
// kills it and deletes the folder even if `distrikv` is killed. Both have a session of their own, so a
// command can still use the store while it handles Ctrl-C.
#pragma once

#include <csignal>
#include <map>
#include <string>
#include <sys/types.h>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "messages/result.hpp"

namespace dkv::cli {

class TemporaryNode {
 public:
  TemporaryNode() = default;
  /// Returns once the node and its folder are gone.
  ~TemporaryNode();
  TemporaryNode(const TemporaryNode&) = delete;
  TemporaryNode& operator=(const TemporaryNode&) = delete;

  /// Forks, so call it once, before any thread starts, and with CommandSignals in place. It does not wait for
  /// the node, which inherits the environment and logs its errors to stderr. Errors: io_error.
  Result<void> start();

  bool is_running();
  /// Asks the node, which may take a few seconds.
  bool serves() const;

  /// "127.0.0.1:PORT", for one of kPortNames.
  std::string endpoint(const std::string& port_name) const;

 private:
  Result<void> reserve_port(const std::string& name);
  std::vector<std::string> command_line() const;
  [[noreturn]] void run_guard(pid_t parent, const sigset_t& blocked) const;
  void reap_guard(int wait_options);
  void delete_folder() const;

  std::map<std::string, std::string> ports_;  // by name
  std::vector<Descriptor> reservations_;
  std::string folder_;
  pid_t guard_ = 0;  // 0 unless it runs
};

}  // namespace dkv::cli
