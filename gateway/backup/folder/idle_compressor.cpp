#include "gateway/backup/folder/idle_compressor.hpp"

#include <chrono>
#include <pthread.h>
#include <sched.h>
#include <utility>

namespace dkv::backup {

namespace {
constexpr std::size_t kMaxUncompressedBytes = std::size_t{8} << 20;
// How long the caller waits for a block. It delays a restore point at most once.
constexpr std::chrono::milliseconds kCompressorPatience{20};
}  // namespace

void IdleCompressor::add(std::uint64_t stream, std::string bytes) {
  if (!thread_.joinable()) thread_ = std::jthread([this](const std::stop_token& stop) { work(stop); });
  queued_bytes_ += bytes.size();
  auto plain = std::make_shared<const std::string>(std::move(bytes));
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
    if (auto written = write_oldest(file); !written) return written;
  }
  return {};
}

Result<void> IdleCompressor::write_all(BlockWriter& file) {
  while (!queued_.empty()) {
    if (auto written = write_oldest(file); !written) return written;
  }
  return {};
}

void IdleCompressor::clear() {
  queued_.clear();
  queued_bytes_ = 0;
}

Result<void> IdleCompressor::write_oldest(BlockWriter& file) {
  Queued block = std::move(queued_.front());
  queued_.pop_front();
  queued_bytes_ -= block.plain->size();
  const auto patience = is_starved_ ? std::chrono::milliseconds(0) : kCompressorPatience;
  is_starved_ = block.payload.wait_for(patience) != std::future_status::ready;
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
