// `distrikv undo`: the inverse of `restore --prefix`.
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>
#include <utility>

#include "gateway/cli/commands.hpp"
#include "gateway/cli/restore/live_restore.hpp"
#include "gateway/cli/restore/undo_reader.hpp"
#include "gateway/cli/restore/undo_receipts.hpp"
#include "gateway/cli/shell_command.hpp"
#include "gateway/text/json_bytes.hpp"
#include "messages/try.hpp"
#include "topology/identity.hpp"

namespace dkv::cli {

namespace {

/// Stderr lists all kept keys. The JSON result is built in memory.
constexpr std::size_t kMostKeptKeysInJson = 1000;

class Undo final : EarlierState {
 public:
  Undo(const RestoreJob& job, std::string path, bool may_repeat)
      : job_(job), path_(std::move(path)), may_repeat_(may_repeat) {}

  Result<int> run() {
    auto done = open_file();
    if (done) done = check_cluster();
    if (done) done = restore_.compare_keys(origin_.entries);
    if (!done) return Error{done.error().code, done.error().message + "; nothing was written"};
    const bool has_work = restore_.forecast().changes_keys;
    print_preview();
    const bool is_repeat = receipts_.is_finished(id_);
    if (is_repeat && has_work && !may_repeat_) {
      const std::string refusal =
          "this undo has finished before, and these keys have changed since. To take that back too, add "
          "--again";
      if (!job_.settings.is_dry_run) return Error{Errc::bad_request, refusal + "; nothing was written"};
      restore_.check().add("already_undone", refusal);
    }
    if (auto prepared = restore_.prepare_undo(has_work); !prepared) return prepared.error();
    restore_.check().run_for_undo(restore_.forecast());
    if (job_.settings.is_dry_run || !has_work) {
      if (auto listed = list_changed_keys(); !listed) return listed.error();
      if (!job_.settings.is_dry_run && !is_repeat) add_receipt();
      return print_result();
    }
    if (auto confirmed = restore_.confirm(*target_); !confirmed) return confirmed.error();
    if (auto written = restore_.write_keys(); !written) {
      return Error{written.error().code,
                   written.error().message + ". Run the command again to undo the remaining keys" +
                       (job_.settings.undo_path.empty() ? "" : ", with a new name for --undo")};
    }
    add_receipt();
    return print_result();
  }

 private:
  Result<std::unique_ptr<BatchSource>> read() override {
    DKV_TRY(auto reader, UndoReader::open(file_.get()));
    return std::unique_ptr<BatchSource>(std::move(reader));
  }

  Result<void> compare(RecordBatch& batch, const TakeComparedKey& take) override {
    return compare_undo_batch(job_, batch, take);
  }

  void note_kept(std::string_view key) override {
    print_escaped("Changed since the restore, and kept: " + printable(key), stderr);
    if (++kept_ <= kMostKeptKeysInJson) set_bytes(kept_keys_.emplace_back(Json::object()), "key", key);
  }

  Result<void> open_file() {
    file_.reset(std::fopen(path_.c_str(), "rb"));
    if (!file_)
      return Error{Errc::bad_request, printable(path_) + " cannot be opened: " + std::strerror(errno)};
    const auto reader = UndoReader::open(file_.get());
    if (reader) {
      origin_ = (*reader)->origin();
      if (const auto first = (*reader)->take({}); !first) return first.error();
      id_ = (*reader)->id();
      return {};
    }
    if (reader.error().code != Errc::wrong_version) return reader.error();
    return Error{Errc::bad_request,
                 reader.error().message + ". Check the cluster, and bring them back with `" +
                     cluster_command("import " + quoted_for_shell(path_), job_.options) + '`'};
  }

  void add_receipt() {
    if (id_.empty()) return;
    if (const auto added = receipts_.add(id_, restore_.undo_id()); !added) {
      restore_.check().add("no_receipt",
                           "cannot record that this undo has finished: " + added.error().message +
                               ". Delete its file, so that nobody repeats it");
    }
  }

  Result<void> check_cluster() {
    DKV_TRY(target_, job_.client.topology());
    if (lineage_of(*target_).keepers.empty())
      return Error{Errc::unavailable, "the cluster has not started yet"};
    if (is_earlier_state_of(job_.client, *target_, origin_.lineage)) return {};
    return Error{Errc::bad_request,
                 "this undo file is from another cluster, " +
                     (origin_.cluster == target_->name
                          ? "also named " + printable(origin_.cluster)
                          : printable(origin_.cluster) + " and not " + printable(target_->name)) +
                     ". Name that cluster's nodes with --node"};
  }

  void print_preview() {
    const RestoreTally& tally = restore_.tally();
    print_escaped("Found " + std::to_string(restore_.forecast().keys) + " keys in " + printable(path_) +
                      restore_.describe_puts() + "\n  equal: " + std::to_string(tally.equal.count) +
                      "\n  extra: " + std::to_string(tally.extra->count) + ", to be DELETED" +
                      tally.extra->examples + "\n  changed since the restore: " +
                      std::to_string(tally.changed.count) + ", kept" + tally.changed.examples,
                  stderr);
  }

  /// For a run that does not write. Otherwise the writer reports them.
  Result<void> list_changed_keys() {
    if (restore_.tally().changed.count == 0) return {};
    DKV_TRY(const auto source, read());
    RateLimit rate = job_.settings.rate;
    return source->for_each([&](RecordBatch& batch) {
      rate.wait(batch.bytes.size());
      return compare(batch, [&](const ComparedKey& key) {
        if (key.state == ComparedKey::State::changed) note_kept(key.put.key);
        return Result<void>();
      });
    });
  }

  int print_result() {
    const RestoreTally& tally = restore_.tally();
    const Json result{{"missing", tally.missing.count},
                      {"differing", tally.differing.count},
                      {"equal", tally.equal.count},
                      {"extra", tally.extra->count},
                      {"expired", restore_.forecast().expired.count},
                      {"restored", tally.written.written},
                      {"deleted", tally.written.deleted},
                      {"kept", kept_},
                      {"kept_keys", kept_keys_},
                      {"undo", restore_.undo_json()},
                      {"warnings", restore_.check().warnings()}};
    std::string text = restore_.describe_result();
    if (kept_ != 0) text += "; kept " + std::to_string(kept_) + " keys that were changed since the restore";
    print_answer(job_.options.json, result, text);
    return kept_ == 0 || job_.settings.is_dry_run ? kOk : kProblems;
  }

  const RestoreJob& job_;
  std::string path_;
  bool may_repeat_;
  UndoReceipts receipts_{path_};
  std::string id_;  // empty if the file has no entries
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_{nullptr, std::fclose};
  UndoOrigin origin_;
  TopologyPtr target_;
  LiveRestore restore_{job_, *this};
  std::uint64_t kept_ = 0;
  Json kept_keys_ = Json::array();
};

class UndoCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "undo",
            .summary = "Take back a restore of some keys, with its undo file",
            .details =
                "Brings back the records that restore --prefix or --everything has replaced, with their "
                "deadlines, and deletes the keys that it has added. Keys that were changed since then are "
                "kept and listed.\n\nThe command checks the whole file, refuses another cluster, shows a "
                "preview and asks for confirmation. It saves an undo file of its own. After an interruption, "
                "run it again. Once it has finished, it refuses to change any key again.\n\n--timeout limits "
                "how long a shard may be unavailable (default: 60s).",
            .examples = "distrikv undo undo.jsonl --dry-run\ndistrikv undo undo.jsonl\n",
            .exit_codes =
                "0 success, 1 a changed key was kept, 2 usage error, access denied, unusable file, another "
                "cluster, finished before or not confirmed, 3 cluster unavailable"};
  }

  void declare(Usage& usage) override {
    usage.argument("FILE", path_, "The undo file that the restore has printed").not_empty();
    usage.flag("--again", may_repeat_,
               "Repeat a finished undo. Keys that clients have deleted since may return");
    settings_.declare_writing(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    settings_.overwrites = true;
    return run_restore_job(settings_, options,
                           [&](const RestoreJob& job) { return Undo(job, path_, may_repeat_).run(); });
  }

 private:
  std::string path_;
  bool may_repeat_ = false;
  RestoreSettings settings_;
};

}  // namespace

void add_undo_command(Commands& commands) { add<UndoCommand>(commands); }

}  // namespace dkv::cli
