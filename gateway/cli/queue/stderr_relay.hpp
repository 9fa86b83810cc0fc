// Copies what a command writes to a pipe to this process's stderr, and keeps the end of it. A stalled reader
// blocks the command, as it would without the pipe, but not this process.
#pragma once

#include <array>
#include <poll.h>
#include <string>

#include "actors/runtime/descriptor.hpp"

namespace dkv::cli {

/// The last bytes of a stream. It can be sent to another process.
struct StreamTail {
  std::array<char, 4096> bytes{};
  std::size_t size = 0;
};

class StderrRelay {
 public:
  /// Takes over SIGALRM. The caller must block SIGPIPE.
  explicit StderrRelay(Descriptor pipe);

  /// Call step() when this is ready.
  pollfd source() const;
  void step();
  /// Reads all that the pipe has now, so that tail() has it.
  void read_pipe();

  const StreamTail& tail() const { return tail_; }
  bool is_flushed() const { return unwritten_.empty(); }
  /// No process can write to the pipe any more, and all is copied.
  bool is_done() const { return pipe_.get() < 0 && is_flushed(); }

 private:
  void write_some();

  Descriptor pipe_;
  std::string unwritten_;
  StreamTail tail_;
};

}  // namespace dkv::cli
