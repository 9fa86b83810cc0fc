// `distrikv export-set-aside`: prints the writes that a replica has set aside (R29).
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <map>
#include <string>

#include "actors/log/set_aside_file.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "actors/runtime/time.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/key_group.hpp"
#include "gateway/cli/data/record_format.hpp"
#include "gateway/text/escaping.hpp"
#include "messages/reserved/leases.hpp"
#include "messages/reserved/values.hpp"
#include "topology/topology.hpp"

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

  Result<int> run(const GlobalOptions& /*options*/) override {
    std::error_code code;
    const std::filesystem::path path = std::filesystem::absolute(path_, code);
    if (!std::filesystem::is_regular_file(path, code))
      return Error{Errc::bad_request, path_ + " is not a readable file"};
    const auto file =
        PosixDisk(path.parent_path(), PosixDisk::Access::read_only).open(path.filename(), false);
    if (!file) return Error{Errc::bad_request, file.error().message};
    const auto indexed = read_set_aside(**file, [&](const Event& event, Position at) { index(event, at); });
    const auto printed =
        read_set_aside(**file, [&](const Event& event, Position at) { print_last(event, at); });
    warn_of_skipped_leases(leased_);
    if (deleted_ > 0 && !lists_deleted_)
      warn("deleted keys are not exported: " + std::to_string(deleted_) + ". To list them, add --deleted");
    if (indexed && printed) return kOk;
    warn(path_ + ": " + (indexed ? printed : indexed).error().message);
    return kProblems;
  }

 private:
  struct LastWrite {
    Position version;
    std::string content_type;  // only of a record that holds one
  };

  void index(const Event& event, Position version) {
    const bool is_type = event.type == EventType::put && is_type_key(event.key);
    const bool has_expired = event.type == EventType::remove && event.expires_ms == kExpired;
    if (is_type || marker_in(event) || has_expired || is_client_write(event))
      last_[std::string(event.key)] = {version, std::string(is_type ? event.value : "")};
  }

  void print_last(const Event& event, Position version) {
    const auto last = last_.find(event.key);
    if (!is_client_write(event) || last == last_.end() || last->second.version != version) return;
    last_.erase(last);
    const bool is_deleted = event.type == EventType::remove;
    if (is_deleted) ++deleted_;
    if (is_deleted != lists_deleted_ || (event.expires_ms != 0 && event.expires_ms <= now_ms_)) return;
    const auto marker = last_.find(marker_key(slot_of(event.key).value, event.key));
    if (!is_deleted && marker != last_.end() && is_marker_of(marker->second.version, version))
      return leased_.add(event.key);
    rpc::ScanItem item{std::string(event.key), version, std::string(event.value)};
    if (event.expires_ms != 0) item.ttl_ms = event.expires_ms - now_ms_;
    const auto type = last_.find(type_key(slot_of(event.key).value, event.key));
    if (type != last_.end() && is_type_of(type->second.version, version))
      item.content_type = type->second.content_type;
    std::string line;
    append_json_line(line, item, is_deleted);
    std::fputs(escape_json_controls(line).c_str(), stdout);
  }

  std::string path_;
  bool lists_deleted_ = false;
  std::map<std::string, LastWrite, std::less<>> last_;
  KeyGroup leased_;
  std::uint64_t deleted_ = 0;
  std::uint64_t now_ms_ = in_ms(std::chrono::system_clock::now().time_since_epoch());
};

}  // namespace

void add_set_aside_command(Commands& commands) { add<ExportSetAsideCommand>(commands); }

}  // namespace dkv::cli
