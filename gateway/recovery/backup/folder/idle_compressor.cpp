#include "gateway/recovery/backup/folder/idle_compressor.hpp"

#include <pthread.h>
#include <sched.h>
#include <utility>

namespace dkv::backup {

namespace {
// The window of zstd's level 1. Smaller blocks compress worse, and no faster.
constexpr std::size_t kFullBlockBytes = std::size_t{512} << 10;
// It applies to the open blocks, and again to the queued ones.
constexpr std::size_t kMaxUncompressedBytes = std::size_t{8} << 20;
// How long the caller waits for one block, or for all blocks of a restore point.
constexpr std::chrono::milliseconds kCompressorPatience{50};
}  // namespace

void IdleCompressor::add(std::uint64_t stream, std::string_view bytes) {
  const std::size_t block_bytes = open_blocks_[stream].append(bytes).size();
  open_bytes_ += bytes.size();
  if (block_bytes >= kFullBlockBytes) close_block(stream);
  if (open_bytes_ > kMaxUncompressedBytes) close_all_blocks();
}

void IdleCompressor::close_all_blocks() {
  while (!open_blocks_.empty()) close_block(open_blocks_.begin()->first);
}

void IdleCompressor::close_block(std::uint64_t stream) {
  if (!thread_.joinable()) thread_ = std::jthread([this](const std::stop_token& stop) { work(stop); });
  auto plain = std::make_shared<const std::string>(std::move(open_blocks_.extract(stream).mapped()));
  open_bytes_ -= plain->size();
  queued_bytes_ += plain->size();
  Task task{plain, {}};
  queued_.push_back({stream, std::move(plain), task.payload.get_future()});
  {
    const std::lock_guard lock(mutex_);
    std::erase_if(tasks_, [](const Task& one) { return one.plain.expired(); });
    tasks_.push_back(std::move(task));
  }
  has_task_.notify_one();
}

Result<void> IdleCompressor::write_some(BlockWriter& file) {
  while (!queued_.empty() &&
         (queued_bytes_ > kMaxUncompressedBytes ||
          queued_.front().payload.wait_for(std::chrono::seconds(0)) == std::future_status::ready)) {
    const auto patience = is_starved_ ? std::chrono::milliseconds(0) : kCompressorPatience;
    if (auto written = write_oldest(file, Steady::now() + patience); !written) return written;
  }
  return {};
}

Result<void> IdleCompressor::write_all(BlockWriter& file) {
  close_all_blocks();
  const Steady::time_point deadline = Steady::now() + kCompressorPatience;
  while (!queued_.empty()) {
    if (auto written = write_oldest(file, deadline); !written) return written;
  }
  return {};
}

void IdleCompressor::clear() {
  open_blocks_.clear();
  open_bytes_ = 0;
  queued_.clear();
  queued_bytes_ = 0;
}

Result<void> IdleCompressor::write_oldest(BlockWriter& file, Steady::time_point deadline) {
  Queued block = std::move(queued_.front());
  queued_.pop_front();
  queued_bytes_ -= block.plain->size();
  is_starved_ = block.payload.wait_until(deadline) != std::future_status::ready;
  if (is_starved_) return file.add(block.stream, *block.plain);
  const Payload payload = block.payload.get();
  return payload ? file.add_compressed(block.stream, block.plain->size(), *payload) : payload.error();
}

void IdleCompressor::work(const std::stop_token& stop) {
  const sched_param no_priority{};
  static_cast<void>(::pthread_setschedparam(::pthread_self(), SCHED_IDLE, &no_priority));
  while (!stop.stop_requested()) {
    std::unique_lock lock(mutex_);
    if (!has_task_.wait(lock, stop, [this] { return !tasks_.empty(); })) return;
    Task task = std::move(tasks_.front());
    tasks_.pop_front();
    lock.unlock();
    const auto plain = task.plain.lock();
    if (!plain) continue;
    const auto payload = compress_block(*plain);
    task.payload.set_value(payload ? Payload(std::string(*payload)) : Payload(payload.error()));
  }
}

}  // namespace dkv::backup
