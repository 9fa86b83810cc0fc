// The kernel drops every signal to process 1 that has no handler. So a program that is a container's first
// process would ignore `docker stop` and Ctrl-C.
#pragma once

#include <csignal>
#include <unistd.h>

namespace dkv {

/// Lets the usual signals end process 1, with the exit code that a shell would report. Signals that are
/// ignored stay so, and the program may still block them to handle them itself.
inline void end_on_signals_as_first_process() {
  if (::getpid() != 1) return;
  for (const int number : {SIGHUP, SIGINT, SIGQUIT, SIGPIPE, SIGTERM}) {
    if (std::signal(number, [](int received) { ::_exit(128 + received); }) == SIG_IGN)
      std::signal(number, SIG_IGN);
  }
}

}  // namespace dkv
