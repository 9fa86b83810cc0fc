#include "actors/runtime/timed_disk.hpp"

#include <utility>

#include "actors/runtime/zmq/shared.hpp"

namespace dkv {

namespace {

class TimedFile final : public File {
 public:
  TimedFile(std::unique_ptr<File> file, std::shared_ptr<CopyLatency> syncs)
      : file_(std::move(file)), syncs_(std::move(syncs)) {}

  std::uint64_t size() const override { return file_->size(); }
  Result<void> write(std::uint64_t offset, const std::vector<std::string_view>& parts) override {
    return file_->write(offset, parts);
  }
  void reserve(std::uint64_t bytes) override { file_->reserve(bytes); }
  void shrink(std::uint64_t bytes) override { file_->shrink(bytes); }
  /// It may wait for the disk, so it counts towards the sync that follows.
  Result<void> write_tail(std::uint64_t offset, const std::vector<std::string_view>& parts) override {
    const TimePoint began = runtime::boot_now();
    auto written = file_->write_tail(offset, parts);
    writing_ = runtime::boot_now() - began;
    return written;
  }
  Result<void> sync() override {
    const TimePoint began = runtime::boot_now() - std::exchange(writing_, {});
    auto synced = file_->sync();
    const TimePoint now = runtime::boot_now();
    syncs_->add(now - began, now);
    return synced;
  }
  Result<std::string> read(std::uint64_t offset, std::size_t count) const override {
    return file_->read(offset, count);
  }

 private:
  std::unique_ptr<File> file_;
  std::shared_ptr<CopyLatency> syncs_;
  Duration writing_{};
};

class TimedDisk final : public Disk {
 public:
  TimedDisk(std::unique_ptr<Disk> disk, std::shared_ptr<CopyLatency> syncs)
      : disk_(std::move(disk)), syncs_(std::move(syncs)) {}

  Result<std::vector<std::string>> list() const override { return disk_->list(); }
  Result<std::unique_ptr<File>> open(const std::string& name, bool create) override {
    auto file = disk_->open(name, create);
    if (!file) return file.error();
    return std::unique_ptr<File>(std::make_unique<TimedFile>(std::move(*file), syncs_));
  }
  Result<void> rename(const std::string& from, const std::string& to) override {
    return disk_->rename(from, to);
  }
  Result<void> remove(const std::string& name) override { return disk_->remove(name); }

 private:
  std::unique_ptr<Disk> disk_;
  std::shared_ptr<CopyLatency> syncs_;
};

}  // namespace

std::unique_ptr<Disk> with_timed_syncs(std::unique_ptr<Disk> disk, std::shared_ptr<CopyLatency> syncs) {
  return std::make_unique<TimedDisk>(std::move(disk), std::move(syncs));
}

}  // namespace dkv
