// Gathers the bytes of several streams into blocks, and compresses them on a thread that runs only when a
// processor is idle. A backup that follows the logs often shares its machine with a node. If that thread gets
// no time, the caller does the work.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>

#include "gateway/recovery/backup/folder/block_file.hpp"

namespace dkv::backup {

class IdleCompressor {
 public:
  /// `bytes` stay in one block. The first block starts the thread, with the caller's signal mask.
  void add(std::uint64_t stream, std::string_view bytes);
  /// Writes the oldest blocks in their order: those that are compressed, and enough to bound the memory.
  /// Errors: those of BlockWriter::add().
  Result<void> write_some(BlockWriter& file);
  /// Also writes the blocks that are not full.
  Result<void> write_all(BlockWriter& file);
  void clear();

 private:
  using Steady = std::chrono::steady_clock;
  using Payload = Result<std::string>;
  struct Queued {
    std::uint64_t stream = 0;
    std::shared_ptr<const std::string> plain;
    std::future<Payload> payload;
  };
  struct Task {
    std::weak_ptr<const std::string> plain;  // expires when the caller no longer waits for it
    std::promise<Payload> payload;
  };

  void close_block(std::uint64_t stream);
  void close_all_blocks();
  /// Compresses the block itself if the thread has not done so by `deadline`.
  Result<void> write_oldest(BlockWriter& file, Steady::time_point deadline);
  void work(const std::stop_token& stop);

  std::map<std::uint64_t, std::string> open_blocks_;  // by stream
  std::size_t open_bytes_ = 0;
  std::deque<Queued> queued_;
  std::size_t queued_bytes_ = 0;
  bool is_starved_ = false;  // the thread was late with the last block

  std::mutex mutex_;
  std::condition_variable_any has_task_;
  std::deque<Task> tasks_;
  std::jthread thread_;
};

}  // namespace dkv::backup
