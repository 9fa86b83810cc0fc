#include "gateway/cli/backup/temporary_backup.hpp"

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "actors/runtime/posix_disk.hpp"
#include "gateway/cli/backup/backup_run.hpp"
#include "gateway/common/program/open_file_limit.hpp"
#include "gateway/recovery/restore/lmdb_scratch.hpp"

namespace dkv::cli {

TemporaryBackup::TemporaryBackup() {
  sigemptyset(&held_);
  for (const int number : {SIGHUP, SIGINT, SIGPIPE, SIGTERM}) {
    struct sigaction action {};
    if (::sigaction(number, nullptr, &action) == 0 && action.sa_handler != SIG_IGN) sigaddset(&held_, number);
  }
  pthread_sigmask(SIG_BLOCK, &held_, &previous_mask_);
}

TemporaryBackup::~TemporaryBackup() {
  std::error_code ignored;
  if (!folder_.empty()) std::filesystem::remove_all(folder_, ignored);
  pthread_sigmask(SIG_SETMASK, &previous_mask_, nullptr);
}

Result<std::unique_ptr<backup::StoredPoint>> TemporaryBackup::take(const GlobalOptions& options,
                                                                   const std::string& prefix,
                                                                   const std::string& scratch_folder) {
  const auto client = client_options(options);
  if (!client) return client.error();
  const std::filesystem::path parent = choose_scratch_folder(scratch_folder);
  std::string path = parent / "distrikv-export-XXXXXX";
  Result<void> done;
  if (::mkdtemp(path.data()) == nullptr) {
    done = system_error(errno, "cannot create a temporary folder in", parent);
  } else {
    BackupSettings settings;
    settings.folder = folder_ = path;
    settings.patience = options.timeout.value_or(kBackupPatience);
    settings.export_prefix = prefix;
    raise_open_file_limit();
    done = BackupRun(settings, *client, [](const BackupTotals& /*totals*/) {}).run();
  }
  if (done) return backup::open_point(folder_, std::nullopt);
  const Errc code = done.error().code;
  if (code == Errc::forbidden) return Error{code, "a temporary backup needs the role admin"};
  const bool is_local = folder_.empty() || code == Errc::disk_full;
  return Error{code, "a temporary backup has failed: " + done.error().message +
                         (is_local ? ". Choose another folder with --scratch" : "")};
}

bool TemporaryBackup::is_interrupted() const {
  sigset_t waiting{};
  sigpending(&waiting);
  sigandset(&waiting, &waiting, &held_);
  return sigisemptyset(&waiting) == 0;
}

}  // namespace dkv::cli
