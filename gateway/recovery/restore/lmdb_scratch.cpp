#include "gateway/recovery/restore/lmdb_scratch.hpp"

#include <cstdlib>
#include <functional>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>
#include <utility>

#include "gateway/recovery/restore/sorted_runs.hpp"

namespace dkv {

namespace {

/// Sorts in memory, and writes a run whenever that is full.
class LmdbScratch final : public backup::Scratch {
 public:
  explicit LmdbScratch(std::filesystem::path folder) : folder_(std::move(folder)) {}

  Result<void> open() { return runs_->open(folder_); }

  Result<void> put(std::string_view key, std::string_view value) override {
    auto done = buffer_.put(key, value);
    return done && buffer_.bytes() >= kBufferBytes ? write_run() : done;
  }

  Result<std::optional<std::string_view>> get(std::string_view key) override {
    if (runs_->count() == 0) return buffer_.get(key);
    auto done = write_run();
    if (done && runs_->count() > 1) done = merge_runs();
    if (!done) return done.error();
    return runs_->find(key);
  }

  Result<void> for_each(const Visitor& visit) override {
    if (runs_->count() == 0) return buffer_.for_each(visit);
    if (auto written = write_run(); !written) return written;
    if (!visited_runs_) visited_runs_ = runs_;
    return runs_->merge(visit);
  }

 private:
  static constexpr std::size_t kBufferBytes = std::size_t{8} << 20;

  Result<void> write_run() {
    if (buffer_.bytes() == 0) return {};
    return std::exchange(buffer_, {}).for_each(std::bind_front(&SortedRuns::append, runs_.get()));
  }

  Result<void> merge_runs() {
    auto merged = std::make_shared<SortedRuns>();
    auto done = merged->open(folder_);
    if (done) done = runs_->merge(std::bind_front(&SortedRuns::append, merged.get()));
    if (done) runs_ = std::move(merged);
    return done;
  }

  std::filesystem::path folder_;
  backup::MemoryScratch buffer_;
  std::shared_ptr<SortedRuns> runs_ = std::make_shared<SortedRuns>();
  std::shared_ptr<SortedRuns> visited_runs_;  // keeps the views of for_each() valid after merge_runs()
};

}  // namespace

std::filesystem::path choose_scratch_folder(const std::filesystem::path& given) {
  if (!given.empty()) return given;
  const char* const named = std::getenv("TMPDIR");
  const char* fallback = nullptr;
  for (const char* folder : {named, "/var/tmp", "/tmp"}) {
    struct statfs system {};
    if (folder == nullptr || ::access(folder, W_OK | X_OK) != 0 || ::statfs(folder, &system) != 0) continue;
    if (system.f_type != TMPFS_MAGIC && static_cast<unsigned>(system.f_type) != RAMFS_MAGIC) return folder;
    if (fallback == nullptr) fallback = folder;
  }
  return fallback != nullptr ? fallback : "/var/tmp";
}

Result<std::unique_ptr<backup::Scratch>> make_lmdb_scratch(const std::filesystem::path& folder) {
  auto scratch = std::make_unique<LmdbScratch>(choose_scratch_folder(folder));
  if (auto opened = scratch->open(); !opened) return opened.error();
  return std::unique_ptr<backup::Scratch>(std::move(scratch));
}

}  // namespace dkv
