// `distrikv export-set-aside`: prints the writes that a replica has set aside (R29).
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <string>
#include <tuple>

#include "actors/log/set_aside_file.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "actors/runtime/time.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/export_failure.hpp"
#include "gateway/cli/data/leased_keys.hpp"
#include "gateway/cli/data/record_format.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/text/escaping.hpp"

namespace dkv::cli {

namespace {

/// Reads the file twice, so that only the keys must fit into memory.
class ExportSetAsideCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "export-set-aside",
        .summary = "Print the writes that a node has set aside",
        .details =
            "Reads a file that status names, and prints the last value of each key in the format of export. "
            "Expired and leased keys are left out. Review the records before you import them: the cluster "
            "may have newer values. The node can keep running.",
        .examples = "distrikv export-set-aside data/set-aside/main-tail-2-1-to-2-101.writes\n",
        .exit_codes = "0 success, 1 the file is damaged and the output is incomplete, 2 usage error",
        .globals = Globals::none};
  }

  void declare(Usage& usage) override {
    usage.argument("FILE", path_, "A file of the data folder's set-aside folder");
    usage.flag("--deleted", lists_deleted_, "Print the keys that were deleted instead");
  }

  void on_usage_error() override { write_failure_record({Errc::bad_request, "usage error"}, Format::json); }

  Result<int> run(const GlobalOptions& /*options*/) override {
    write_failure_record_on_signals(Format::json);
    const auto code = print_file();
    return code ? *code : report_failed_export(code.error(), Format::json, /*json=*/false);
  }

 private:
  Result<int> print_file() {
    std::error_code code;
    const std::filesystem::path path = std::filesystem::absolute(path_, code);
    if (std::filesystem::is_directory(path, code))
      return Error{Errc::bad_request,
                   path_ + " is a folder. Name a .writes file, or read a copy with distrikv export --data"};
    if (!std::filesystem::is_regular_file(path, code))
      return Error{Errc::bad_request, path_ + " is not a readable file"};
    const auto file =
        PosixDisk(path.parent_path(), PosixDisk::Access::read_only).open(path.filename(), false);
    if (!file) return Error{Errc::bad_request, file.error().message};
    const auto indexed = read_set_aside(**file, [&](const Event& event, Position at) { index(event, at); });
    Result<void> printed;
    const auto reread = read_set_aside(**file, [&](const Event& event, Position at) {
      if (printed) printed = print_last(event, at);
    });
    if (!reread) printed = reread;
    warn_of_skipped_leases(leased_);
    if (deleted_ > 0 && !lists_deleted_)
      warn("deleted keys are not exported: " + std::to_string(deleted_) + ". To list them, add --deleted");
    if (indexed && printed) return kOk;
    const Error damage{Errc::corrupt, path_ + ": " + (indexed ? printed : indexed).error().message};
    warn(damage.message);
    write_failure_record(damage, Format::json);
    return kProblems;
  }

  void index(const Event& event, Position version) {
    const bool is_attribute = event.type == EventType::put && backup::RecordMap::is_attribute(event.key);
    const bool has_expired = event.type == EventType::remove && event.expires_ms == kExpired;
    if (is_attribute || has_expired || is_client_write(event))
      std::ignore = last_.put({event.key, version, is_attribute ? event.value : ""});
  }

  Result<void> print_last(const Event& event, Position version) {
    const auto last = *last_.find(event.key);
    if (!is_client_write(event) || !last || last->version != version) return {};
    std::ignore = last_.remove(event.key);
    const bool is_deleted = event.type == EventType::remove;
    if (is_deleted) ++deleted_;
    if (is_deleted != lists_deleted_) return {};
    const auto print_record = [&](const backup::RestoredRecord& record) {
      std::string line;
      if (const auto item = exported_item(record, leased_))
        is_deleted ? append_json_line(line, *item, /*keys_only=*/true)
                   : append_export_line(line, *item, now_ms_);
      std::fputs(escape_json_controls(line).c_str(), stdout);
      return Result<void>();
    };
    return last_.present({event.key, version, event.value, event.expires_ms}, now_ms_, print_record);
  }

  std::string path_;
  bool lists_deleted_ = false;
  backup::MemoryScratch memory_;
  backup::RecordMap last_{memory_};  // the last write of each key, without the users' values
  KeyGroup leased_;
  std::uint64_t deleted_ = 0;
  std::uint64_t now_ms_ = unix_time_ms();
};

}  // namespace

void add_set_aside_command(Commands& commands) { add<ExportSetAsideCommand>(commands); }

}  // namespace dkv::cli
