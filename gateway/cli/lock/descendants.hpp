// Finds the processes below this one in /proc. A process group would miss those that start their own, as
// `timeout` and daemons do. The caller must be a child subreaper (prctl(2)), so that orphans stay below it.
#pragma once

#include <functional>
#include <sys/types.h>
#include <vector>

namespace dkv::cli {

/// False if /proc is not mounted, or belongs to another PID namespace.
bool can_find_descendants();

/// Parents come before their children. Leaves out `spared` and everything below them.
std::vector<pid_t> descendants(const std::vector<pid_t>& spared = {});

/// Reaps the children that have ended, and returns whether any is left. If `watched` is among them, `on_end`
/// gets its status from waitpid().
bool reap_children(pid_t watched = 0, const std::function<void(int)>& on_end = {});

/// Sends all of them SIGTERM, and SIGCONT so that stopped ones act on it.
void terminate_descendants();

/// Kills and reaps them until none is left. A process that this user may not signal is waited for.
void kill_descendants(const std::vector<pid_t>& spared = {});

}  // namespace dkv::cli
