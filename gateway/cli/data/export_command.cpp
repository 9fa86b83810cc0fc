// `distrikv export`, from a cluster, a backup folder or a node's files.
#include <cstdio>
#include <unistd.h>

#include "gateway/cli/allocator.hpp"
#include "gateway/cli/backup/backup_run.hpp"
#include "gateway/cli/backup/point_choice.hpp"
#include "gateway/cli/backup/point_reads.hpp"
#include "gateway/cli/backup/temporary_backup.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/call_settings.hpp"
#include "gateway/cli/data/folder_export.hpp"
#include "gateway/cli/data/key_range.hpp"
#include "gateway/cli/data/leased_keys.hpp"
#include "gateway/cli/data/range_snapshot.hpp"
#include "gateway/cli/data/record_format.hpp"
#include "gateway/cli/data/record_reader.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/recovery/restore/restore_marker.hpp"
#include "gateway/text/escaping.hpp"

namespace dkv::cli {

namespace {

class ExportCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "export",
        .summary = "Write records to stdout in a format that import reads",
        .details =
            "The records are of one moment, so each transaction is in them whole or not at all. The command "
            "reads them all before it prints, so a large export of changing keys needs temporary space. Over "
            "1,000 keys that keep changing may also need an admin, for a temporary backup; "
            "--timeout then defaults to 60s.\n\nKeys that have a lease are skipped, because a copy would "
            "outlive their owner. With "
            "--data, it needs no cluster, and prints what those files hold, which may be out of date.",
        .examples =
            "distrikv export user/ >users.jsonl\n"
            "distrikv export --format msgpack >all.msgpack\n"
            "distrikv export user/ --from /backups/shop --at '1h ago' >users.jsonl\n"
            "distrikv export --data /var/lib/distrikv/kept-main-1 >old.jsonl\n",
        .exit_codes =
            "0 success, 1 the files of --data are damaged and the output is incomplete, 2 usage error, "
            "access "
            "denied or no such restore point, 3 cluster unavailable, no temporary space or backup damaged"};
  }

  void declare(Usage& usage) override {
    declare_range(usage, range_);
    usage.choice("--format", format_, {{"json", Format::json}, {"msgpack", Format::msgpack}},
                 "JSON Lines (the default), or msgpack, which is smaller and faster");
    Option::exclusive(
        {usage.flag("--consistent", is_patient_, "Like the default, but --timeout always defaults to 60s"),
         usage.flag("--live", is_live_,
                    "Print the records while scanning them. The result may have a part of a transaction"),
         source_.declare_source(usage),
         usage.option("--data", "DIR", data_, "Read the data folder of a stopped node, or one copy's folder")
             .not_empty()});
    usage.option("--scratch", "DIR", scratch_, "Folder for temporary files (default: $TMPDIR or /var/tmp)");
  }

  Result<int> run(const GlobalOptions& options) override {
    if (const auto checked = source_.check_source(); !checked) return checked.error();
    if (is_terminal_ && format_ == Format::msgpack)
      return Error{Errc::bad_request, "msgpack is binary; redirect stdout to a file or a pipe"};
    auto result = !source_.folder.empty() ? export_point(options)
                  : !data_.empty()        ? export_data()
                  : is_live_              ? export_live(options)
                                          : export_moment(options);
    warn_of_skipped_leases(leased_);
    if (std::ferror(stdout) != 0) return kUnavailable;
    return result;
  }

 private:
  Result<int> export_moment(GlobalOptions options) {
    if (is_patient_ && !options.timeout) options.timeout = kBackupPatience;
    configure_allocator_for_streams();
    CallSettings settings;
    settings.mark_as_bulk();
    auto result = settings.with_client(options, [&](Client& client, const CallOptions&) -> Result<int> {
      RangeSnapshot snapshot(client, options, range_, scratch_,
                             [&](std::string& out, const rpc::ScanItem& item) { append(out, item); });
      auto done = snapshot.take();
      if (!done && done.error().code == Errc::aborted) {
        needs_backup_because_ = done.error().message;
        return kOk;
      }
      if (done) done = print_snapshot(snapshot);
      if (done || std::ferror(stdout) != 0) return kOk;  // run() checks stdout
      const Error& error = done.error();
      return error.code == Errc::aborted || error.code == Errc::disk_full ? refusal(error) : error;
    });
    return needs_backup_because_.empty() ? result : export_point(options);
  }

  static Error refusal(const Error& why) {
    return {why.code, "cannot export one moment: " + why.message +
                          ". With --live, the export may have a part of a transaction instead"};
  }

  Result<void> print_snapshot(RangeSnapshot& snapshot) {
    ProgressMeter progress("Exporting", ProgressMeter::Unit::records);
    return snapshot.for_each(leased_, [&](std::string_view key, std::string_view output) {
      if (key != kRestoreMarkerKey) return write(output, 1, progress);
      warn("a restore into this cluster is incomplete, so the export lacks keys");
      return Result<void>();
    });
  }

  Result<int> export_live(const GlobalOptions& options) {
    range_.limit = kMaxScanItems;
    CallSettings settings;
    settings.mark_as_bulk();
    return settings.with_client(options, [&](Client& client, const CallOptions&) -> Result<int> {
      const auto scan = [&](const ScanOptions& next) -> Result<ScanResult> {
        auto page = client.scan(next);
        if (!page) return page;
        const auto patience = options.timeout.value_or(kDefaultTimeout);
        const auto dropped = drop_leased_items(client, page->items, patience, leased_);
        if (!dropped) return dropped.error();
        return page;
      };
      ProgressMeter progress("Exporting", ProgressMeter::Unit::records);
      std::string buffer;
      const auto take = [&](const ScanResult& page) {
        buffer.clear();
        for (const rpc::ScanItem& item : page.items) append(buffer, item);
        return write(buffer, page.items.size(), progress).has_value();
      };
      const auto done = for_each_page(scan, range_, take, std::launch::async);
      return done ? Result<int>(kOk) : done.error();
    });
  }

  Result<int> export_data() {
    if (std::error_code code; std::filesystem::is_regular_file(data_, code))
      return Error{Errc::bad_request,
                   data_ + " is not a folder. Read a .writes file with distrikv export-set-aside"};
    ProgressMeter progress("Exporting", ProgressMeter::Unit::records);
    std::string buffer;
    const auto done = export_folder(data_, range_, scratch_, [&](const backup::RestoredRecord& record) {
      buffer.clear();
      if (const auto item = exported_item(record, leased_)) append(buffer, *item);
      return write(buffer, 1, progress);
    });
    progress.clear();
    if (!done) return done.error();
    for (const std::string& warning : done->warnings) warn(warning);
    return done->is_complete ? kOk : kProblems;
  }

  Result<int> export_point(const GlobalOptions& options) {
    configure_allocator_for_streams();
    const auto sorted = sort_point(options);
    if (!sorted) {
      const Error& error = sorted.error();
      if (!source_.folder.empty()) return error;
      return refusal({error.code, needs_backup_because_ + ", and " + error.message});
    }
    ProgressMeter progress("Exporting", ProgressMeter::Unit::records);
    progress.set_total(sorted_records_);
    const auto done = (*sorted)->for_each(
        [&](std::string_view /*key*/, std::string_view output) { return write(output, 1, progress); });
    return done ? Result<int>(kOk) : done.error();
  }

  Result<std::unique_ptr<backup::Scratch>> sort_point(const GlobalOptions& options) {
    const auto temporary = source_.folder.empty() ? std::make_unique<TemporaryBackup>() : nullptr;
    const auto point =
        temporary ? temporary->take(options, shared_prefix_of(range_), scratch_) : open_source_point(source_);
    if (!point) return point.error();
    const auto format = [&](std::string& out, const backup::RestoredRecord& record) -> Result<void> {
      if (temporary && temporary->is_interrupted()) return Error{Errc::unavailable, "interrupted"};
      if (record.key == kRestoreMarkerKey) {
        warn(kPointOfIncompleteRestore);
      } else if (const auto item = exported_item(record, leased_)) {
        append(out, *item);
        ++sorted_records_;
      }
      return {};
    };
    return sort_point_records(**point, {range_.prefix, false, range_.start, range_.end}, scratch_, format);
  }

  void append(std::string& out, const rpc::ScanItem& item) const {
    format_ == Format::msgpack ? append_packed(out, item) : append_json_line(out, item, false);
  }

  Result<void> write(std::string_view output, std::size_t records, ProgressMeter& progress) const {
    progress.add(records);
    if (!is_terminal_) return write_stdout(output);
    progress.clear();
    return write_stdout(escape_json_controls(output));
  }

  ScanOptions range_;
  Format format_ = Format::json;
  bool is_patient_ = false;
  bool is_live_ = false;
  PointChoice source_;
  std::string data_;
  std::string scratch_;
  bool is_terminal_ = isatty(STDOUT_FILENO) != 0;
  KeyGroup leased_;
  std::string needs_backup_because_;  // empty: a RangeSnapshot has not given up
  std::uint64_t sorted_records_ = 0;
};

}  // namespace

void add_export_command(Commands& commands) { add<ExportCommand>(commands); }

}  // namespace dkv::cli
