// The disk of a copy's log. It leaves an empty file when the log gets its first segment. Before the first
// checkpoint, nothing else tells a deleted log from one that was never written.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "actors/log/log_segment.hpp"
#include "actors/runtime/posix_disk.hpp"

namespace dkv {

class LogFolder final : public Disk {
 public:
  static constexpr const char* kMarkerFile = "has-log";

  /// Also marks the log of an earlier release.
  explicit LogFolder(std::string folder) : disk_(std::move(folder)) {
    if (const auto names = disk_.list()) {
      for (const std::string& name : *names) note_file(name);
    }
  }

  Result<std::vector<std::string>> list() const override { return disk_.list(); }
  Result<std::unique_ptr<File>> open(const std::string& name, bool create) override {
    return disk_.open(name, create);
  }
  Result<void> rename(const std::string& from, const std::string& to) override {
    auto renamed = disk_.rename(from, to);
    if (renamed) note_file(to);
    return renamed;
  }
  Result<void> remove(const std::string& name) override { return disk_.remove(name); }

 private:
  /// A failure, as on a full disk, must not stop the log. The next segment tries again.
  void note_file(const std::string& name) {
    if (!is_marked_ && segment_number(name) != 0)
      is_marked_ = disk_.open(kMarkerFile, false) || disk_.open(kMarkerFile, true);
  }

  PosixDisk disk_;
  bool is_marked_ = false;
};

}  // namespace dkv
