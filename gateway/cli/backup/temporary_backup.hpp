// The backup behind an export of busy keys. Its folder holds users' data, so the signals that would end the
// process take effect only once the destructor has deleted it.
#pragma once

#include <csignal>
#include <memory>
#include <string>

#include "gateway/cli/global_options.hpp"
#include "gateway/recovery/backup/folder/folder_reader.hpp"

namespace dkv::cli {

class TemporaryBackup {
 public:
  /// Construct it before any other thread starts.
  TemporaryBackup();
  ~TemporaryBackup();
  TemporaryBackup(const TemporaryBackup&) = delete;
  TemporaryBackup& operator=(const TemporaryBackup&) = delete;

  /// Call it once. The point is right only for the keys with `prefix`. An empty `scratch_folder` selects the
  /// default. Errors: those of BackupRun.
  Result<std::unique_ptr<backup::StoredPoint>> take(const GlobalOptions& options, const std::string& prefix,
                                                    const std::string& scratch_folder);
  /// Whether such a signal is waiting. It makes a system call.
  bool is_interrupted() const;

 private:
  sigset_t held_{};
  sigset_t previous_mask_{};
  std::string folder_;
};

}  // namespace dkv::cli
