// A node needs a descriptor for each connection, and a backup one or two for each shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <sys/resource.h>

namespace dkv {

/// Raises the soft limit to the hard one. A failure leaves it unchanged.
inline void raise_open_file_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

inline std::size_t open_file_limit() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : SIZE_MAX;
}

}  // namespace dkv
