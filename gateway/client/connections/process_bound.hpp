// Objects that own threads or ZeroMQ sockets. A child of fork() can neither use nor destroy them: it lacks
// the threads, and shares the descriptors with its parent.
#pragma once

#include <cstdint>
#include <memory>
#include <pthread.h>
#include <utility>

namespace dkv::client {

/// Is higher in a child than in its parent. Unlike getpid(), it costs no system call.
inline std::uint64_t fork_depth() {
  static std::uint64_t depth = 0;  // changes only while a child has one thread
  [[maybe_unused]] static const int registered = ::pthread_atfork(nullptr, nullptr, [] { ++depth; });
  return depth;
}

/// Like std::make_shared, but a child abandons the object instead of destroying it.
template <class T, class... Arguments>
std::shared_ptr<T> make_process_bound(Arguments&&... arguments) {
  const auto destroy = [depth = fork_depth()](T* object) {
    if (depth == fork_depth()) delete object;
  };
  return {new T(std::forward<Arguments>(arguments)...), destroy};
}

}  // namespace dkv::client
