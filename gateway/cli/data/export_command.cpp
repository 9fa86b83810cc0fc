// `distrikv export`, from a cluster, a backup folder or a node's files.
#include <algorithm>
#include <array>
#include <cstdio>
#include <fmt/core.h>
#include <unistd.h>

#include "gateway/cli/allocator.hpp"
#include "gateway/cli/backup/backup_run.hpp"
#include "gateway/cli/backup/point_choice.hpp"
#include "gateway/cli/backup/point_reads.hpp"
#include "gateway/cli/backup/temporary_backup.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/call_settings.hpp"
#include "gateway/cli/data/export_failure.hpp"
#include "gateway/cli/data/folder_export.hpp"
#include "gateway/cli/data/key_range.hpp"
#include "gateway/cli/data/leased_keys.hpp"
#include "gateway/cli/data/range_snapshot.hpp"
#include "gateway/cli/data/record_format.hpp"
#include "gateway/cli/data/record_reader.hpp"
#include "gateway/cli/data/spared_queues.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/recovery/restore/restore_marker.hpp"
#include "gateway/text/escaping.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

/// It has a client of its own, because a long --timeout is not for a shard that the export may not need.
/// Every user may check that the marker exists, except at a node of 0.9.0.
Result<bool> has_restore_marker(const GlobalOptions& options) {
  DKV_TRY(auto connection, client_options(options));
  connection.deadline = std::min<std::chrono::milliseconds>(connection.deadline, kDefaultTimeout);
  const Operation check{OpCode::check, kRestoreMarkerKey, {}, false, {Condition::Kind::exists}};
  const OperationResult found = Client(connection).execute({&check, 1}).front();
  if (found.code == Errc::ok || found.code == Errc::condition_failed) return found.code == Errc::ok;
  return Error{found.code, found.message};
}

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
            "outlive their owner. With --data, it needs no cluster, and prints what those files hold, which "
            "may be out of date.\n\nA failed export ends with an error record, which import refuses.",
        .examples =
            "distrikv export user/ >users.jsonl\n"
            "distrikv export --format msgpack >all.msgpack\n"
            "distrikv export user/ --from /backups/shop --at '1h ago' >users.jsonl\n"
            "distrikv export --data /var/lib/distrikv/kept-main-1 >old.jsonl\n",
        .exit_codes =
            "0 success, 1 the files of --data are damaged and the output is incomplete, 2 usage error, "
            "access denied, no such restore point or an incomplete restore, 3 cluster unavailable, no "
            "temporary space or backup damaged"};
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
    usage.flag(
        "--with-queues", with_queues_,
        "With a prefix or range, also export its job queues. An import runs their finished jobs again");
    usage.flag("--allow-partial", allows_partial_, "Export what an incomplete restore has written");
    usage.option("--scratch", "DIR", scratch_, "Folder for temporary files (default: $TMPDIR or /var/tmp)");
  }

  void on_usage_error() override { write_failure_record({Errc::bad_request, "usage error"}, format_); }

  Result<int> run(const GlobalOptions& options) override {
    write_failure_record_on_signals(format_);
    const auto done = export_source(options);
    warn_of_skipped_leases(leased_);
    if (spared_.count != 0)
      warn(fmt::format("left out these job queues: {}. To export them too, add --with-queues",
                       list_queues(spared_)));
    if (std::ferror(stdout) != 0) return kUnavailable;
    if (!done) return report_failed_export(done.error(), format_, options.json);
    if (is_half_restored_) warn("a restore was incomplete, so the export lacks keys");
    if (!is_damaged_) return kOk;
    write_failure_record({Errc::corrupt, fmt::format("the files of {} are damaged", data_)}, format_);
    return kProblems;
  }

 private:
  Result<void> export_source(const GlobalOptions& options) {
    if (auto checked = source_.check_source(); !checked) return checked;
    if (is_terminal_ && format_ == Format::msgpack)
      return Error{Errc::bad_request, "msgpack is binary; redirect stdout to a file or a pipe"};
    const auto done = !source_.folder.empty() ? export_point(options)
                      : !data_.empty()        ? export_data()
                                              : export_cluster(options);
    return done ? check_restore() : done;
  }

  Result<void> check_restore() const {
    if (!is_half_restored_ || allows_partial_) return {};
    const char* const problem =
        !source_.folder.empty() ? kPointOfIncompleteRestore
        : !data_.empty()
            ? "these files hold an incomplete restore, so keys are missing"
            : "a restore into this cluster is incomplete, so keys are missing: see distrikv status";
    return Error{Errc::bad_request,
                 fmt::format("{}. To export the others, run export --allow-partial", problem)};
  }

  QueueRule queue_rule() const {
    const bool is_everything = range_.prefix.empty() && range_.start.empty() && range_.end.empty();
    return {range_.prefix, range_.start, range_.end, with_queues_ || is_everything};
  }

  /// Whether the key is a restore's marker, or of a spared queue. It notes both.
  bool leave_out(std::string_view key) {
    if (key == kRestoreMarkerKey) {
      is_half_restored_ = true;
    } else if (queue_rule().spares(key)) {
      spared_.add(key);
    } else {
      return false;
    }
    return true;
  }

  Result<void> export_cluster(const GlobalOptions& given) {
    GlobalOptions options = given;
    if (is_patient_ && !options.timeout) options.timeout = kBackupPatience;
    if (!is_live_) configure_allocator_for_streams();
    CallSettings settings;
    settings.mark_as_bulk();
    Result<void> done;
    Result<bool> has_marker = false;
    const auto read = [&](Client& client) -> Result<void> {
      if (const auto topology = client.topology(); !topology) return topology.error();
      has_marker = has_restore_marker(options);
      is_half_restored_ = has_marker && *has_marker;
      if (auto whole = check_restore(); !whole) return whole;
      return is_live_ ? export_live(client, options) : export_moment(client, options);
    };
    const auto connected = settings.with_client(options, [&](Client& client, const CallOptions&) {
      done = read(client);  // run() reports the error
      return Result<int>(kOk);
    });
    if (!connected) return connected.error();
    if (!needs_backup_because_.empty()) done = export_point(options);
    if (!done || has_marker || is_in_range(range_, kRestoreMarkerKey)) return done;
    has_marker = has_restore_marker(options);  // its shard may have come back for the export
    is_half_restored_ = has_marker && *has_marker;
    if (!has_marker) warn("cannot check for an incomplete restore: " + has_marker.error().message);
    return {};
  }

  Result<void> export_moment(Client& client, const GlobalOptions& options) {
    RangeSnapshot snapshot(client, options, range_, queue_rule(), scratch_,
                           std::bind_front(&ExportCommand::append, this));
    auto done = snapshot.take();
    if (!done && done.error().code == Errc::aborted) {
      needs_backup_because_ = done.error().message;
      return {};
    }
    if (done) done = print_snapshot(snapshot);
    if (done) return done;
    const Error& error = done.error();
    return error.code == Errc::aborted || error.code == Errc::disk_full ? refusal(error) : error;
  }

  static Error refusal(const Error& why) {
    return {why.code, "cannot export one moment: " + why.message +
                          ". With --live, the export may have a part of a transaction instead"};
  }

  Result<void> print_snapshot(RangeSnapshot& snapshot) {
    ProgressMeter progress("Exporting", ProgressMeter::Unit::records);
    return snapshot.for_each(leased_, [&](std::string_view key, std::string_view output) {
      return leave_out(key) ? check_restore() : write(output, 1, progress);
    });
  }

  Result<void> export_live(Client& client, const GlobalOptions& options) {
    range_.limit = kMaxScanItems;
    // A slow reader holds up one page while the next arrives, and their TTLs run meanwhile.
    std::array<std::uint64_t, 2> read_ms{};
    std::size_t scanned = 0;
    std::size_t taken = 0;
    const auto scan = [&](const ScanOptions& next) -> Result<ScanResult> {
      auto page = client.scan(next);
      if (!page) return page;
      read_ms[scanned++ % read_ms.size()] = unix_time_ms();
      std::erase_if(page->items, [&](const rpc::ScanItem& item) { return leave_out(item.key); });
      const auto patience = options.timeout.value_or(kDefaultTimeout);
      const auto dropped = drop_leased_items(client, page->items, patience, leased_);
      if (!dropped) return dropped.error();
      return page;
    };
    ProgressMeter progress("Exporting", ProgressMeter::Unit::records);
    std::string buffer;
    const auto take = [&](const ScanResult& page) {
      const std::uint64_t page_ms = read_ms[taken++ % read_ms.size()];
      buffer.clear();
      for (const rpc::ScanItem& item : page.items) append(buffer, item, page_ms);
      return write(buffer, page.items.size(), progress).has_value();
    };
    return for_each_page(scan, range_, take, std::launch::async);
  }

  Result<void> export_data() {
    if (std::error_code code; std::filesystem::is_regular_file(data_, code))
      return Error{Errc::bad_request,
                   data_ + " is not a folder. Read a .writes file with distrikv export-set-aside"};
    ProgressMeter progress("Exporting", ProgressMeter::Unit::records);
    std::string buffer;
    const std::uint64_t began_ms = unix_time_ms();
    const auto done = export_folder(data_, range_, scratch_, [&](const backup::RestoredRecord& record) {
      if (leave_out(record.key)) return check_restore();
      buffer.clear();
      if (const auto item = exported_item(record, leased_)) append(buffer, *item, began_ms);
      return write(buffer, 1, progress);
    });
    progress.clear();
    if (!done) return done.error();
    for (const std::string& warning : done->warnings) warn(warning);
    is_half_restored_ = done->has_restore_marker;
    is_damaged_ = !done->is_complete;
    return {};
  }

  Result<void> export_point(const GlobalOptions& options) {
    configure_allocator_for_streams();
    const auto sorted = sort_point(options);
    if (!sorted) {
      const Error& error = sorted.error();
      if (!source_.folder.empty()) return error;
      return refusal({error.code, needs_backup_because_ + ", and " + error.message});
    }
    if (auto whole = check_restore(); !whole) return whole;
    ProgressMeter progress("Exporting", ProgressMeter::Unit::records);
    progress.set_total(sorted_records_);
    return (*sorted)->for_each(
        [&](std::string_view /*key*/, std::string_view output) { return write(output, 1, progress); });
  }

  Result<std::unique_ptr<backup::Scratch>> sort_point(const GlobalOptions& options) {
    const auto temporary = source_.folder.empty() ? std::make_unique<TemporaryBackup>() : nullptr;
    const auto point =
        temporary ? temporary->take(options, shared_prefix_of(range_), scratch_) : open_source_point(source_);
    if (!point) return point.error();
    const std::uint64_t point_ms = (*point)->info().time_ms;
    const auto format = [&](std::string& out, const backup::RestoredRecord& record) -> Result<void> {
      if (temporary && temporary->is_interrupted()) return Error{Errc::unavailable, "interrupted"};
      if (leave_out(record.key)) return {};
      if (const auto item = exported_item(record, leased_)) {
        append(out, *item, point_ms);
        ++sorted_records_;
      }
      return {};
    };
    auto sorted =
        sort_point_records(**point, {range_.prefix, false, range_.start, range_.end}, scratch_, format);
    if (!sorted || temporary || is_in_range(range_, kRestoreMarkerKey)) return sorted;
    const auto read = read_point_key(**point, kRestoreMarkerKey, [&](const backup::RestoredRecord&) {
      is_half_restored_ = true;
      return Result<void>();
    });
    if (!read) return read.error();
    return sorted;
  }

  void append(std::string& out, const rpc::ScanItem& item, std::uint64_t ttl_from_ms) const {
    format_ == Format::msgpack ? append_packed(out, item, ttl_from_ms)
                               : append_export_line(out, item, ttl_from_ms);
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
  bool with_queues_ = false;
  bool allows_partial_ = false;
  PointChoice source_;
  std::string data_;
  std::string scratch_;
  bool is_terminal_ = isatty(STDOUT_FILENO) != 0;
  KeyGroup leased_;
  QueueKeys spared_;
  bool is_half_restored_ = false;
  bool is_damaged_ = false;           // the files of --data
  std::string needs_backup_because_;  // empty: a RangeSnapshot has not given up
  std::uint64_t sorted_records_ = 0;
};

}  // namespace

void add_export_command(Commands& commands) { add<ExportCommand>(commands); }

}  // namespace dkv::cli
