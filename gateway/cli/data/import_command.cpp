// `distrikv import`: stores records while record_reader parses them.
#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>

#include "actors/log/set_aside_file.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/call_settings.hpp"
#include "gateway/cli/data/key_reads.hpp"
#include "gateway/cli/data/leased_keys.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/data/record_reader.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/cli/restore/new_epochs.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/cli/wall_clock.hpp"

namespace dkv::cli {

namespace {

/// Puts under way: at most so many, so that memory is bounded and answers are taken in.
class Importer {
 public:
  /// `prepare` is called before the first write, or at the end if there is none.
  Importer(Client& client, bool only_missing, std::chrono::milliseconds patience, ProgressMeter& progress,
           std::function<Result<void>()> prepare)
      : client_(client),
        only_missing_(only_missing),
        patience_(patience),
        progress_(progress),
        prepare_(std::move(prepare)) {}

  Result<void> add(Record record) {
    if (record.is_leased) {
      leased_in_source_.add(record.key);
      return {};
    }
    if (record.is_expired) {
      ++expired_;
      return {};
    }
    bytes_ += record.key.size() + record.value.size();
    records_.push_back(std::move(record));
    if (records_.size() < kTogether && bytes_ < kTogetherBytes) return {};
    return flush();
  }

  Result<void> flush() {
    if (prepare_) {
      if (auto prepared = std::exchange(prepare_, nullptr)(); !prepared) return prepared;
    }
    // One put for each key: puts that are sent again may run in another order.
    std::vector<Operation> puts;
    std::unordered_map<std::string_view, std::size_t> put_of;
    for (const Record& record : records_) {
      const auto [entry, is_new] = put_of.emplace(record.key, puts.size());
      if (is_new) puts.emplace_back();
      if (is_new || !only_missing_) puts[entry->second] = put_until_deadline(record);
    }
    const auto results =
        only_missing_ ? put_missing(std::move(puts)) : put_unless_leased(client_, puts, patience_);
    std::optional<Error> failure;
    std::vector<const Record*> skipped;
    for (const Record& record : records_) {
      const auto& outcome = results[put_of[record.key]];
      if (!outcome) {
        if (!record.is_repeat) leased_.add(record.key);
        continue;
      }
      const OperationResult& result = *outcome;
      if (only_missing_ && (record.is_repeat || result.code != Errc::ok)) skipped.push_back(&record);
      if (result.code == Errc::ok) {
        ++(record.is_repeat ? repeated_ : done_);
      } else if (result.code == Errc::condition_failed) {
        ++(record.is_repeat ? repeated_ : existing_);
      } else if (!failure || result.code == Errc::unknown_outcome) {
        const bool is_mistake = exit_code_of(result.code) == kUsage;
        failure = Error{result.code, (is_mistake ? record.place + ": " : "") + result.message};
      }
    }
    Result<void> done = failure ? Result<void>(*failure) : compare(skipped);
    progress_.add(records_.size());
    records_.clear();
    bytes_ = 0;
    return done;
  }

  /// The keys that were stored.
  std::uint64_t done() const { return done_; }
  /// The records that gave way to another one with the same key.
  std::uint64_t repeated() const { return repeated_; }
  /// The keys that were skipped because they exist.
  std::uint64_t existing() const { return existing_; }
  /// The records that were skipped because they are past their deadline.
  std::uint64_t expired() const { return expired_; }
  /// The skipped records whose value is not the cluster's.
  const KeyGroup& differing() const { return differing_; }
  /// The keys that were skipped because they have a lease.
  const KeyGroup& leased() const { return leased_; }
  /// The records that were skipped because they had a lease in their source.
  const KeyGroup& leased_in_source() const { return leased_in_source_; }

 private:
  static constexpr std::size_t kTogether = 1000;
  static constexpr std::size_t kTogetherBytes = std::size_t{4} << 20;

  /// A record that has reached its deadline by now expires at once.
  static Operation put_until_deadline(const Record& record) {
    Operation put = record.put();
    if (put.ttl.ms != 0) put.ttl.ms -= std::min(record.age_ms(unix_time_ms()), put.ttl.ms - 1);
    return put;
  }

  std::vector<std::optional<OperationResult>> put_missing(std::vector<Operation> puts) {
    for (Operation& put : puts) put.condition = {Condition::Kind::missing};
    const auto results = client_.execute(puts);
    return {results.begin(), results.end()};
  }

  Result<void> compare(const std::vector<const Record*>& skipped) {
    if (skipped.empty()) return {};
    std::vector<std::string_view> keys(skipped.size());
    for (std::size_t i = 0; i < keys.size(); ++i) keys[i] = skipped[i]->key;
    return read_keys(client_, keys, patience_,
                     [&](std::size_t i, const OperationResult& found) -> Result<void> {
                       if (!is_answer(found.code)) return key_read_error(keys[i], found);
                       if (found.code != Errc::ok || found.value != skipped[i]->value)
                         differing_.add(keys[i]);
                       return {};
                     });
  }

  Client& client_;
  bool only_missing_;
  std::chrono::milliseconds patience_;
  ProgressMeter& progress_;
  std::function<Result<void>()> prepare_;
  std::vector<Record> records_;
  std::size_t bytes_ = 0;
  std::uint64_t done_ = 0;
  std::uint64_t repeated_ = 0;
  std::uint64_t existing_ = 0;
  std::uint64_t expired_ = 0;
  KeyGroup differing_;
  KeyGroup leased_;
  KeyGroup leased_in_source_;
};

/// B9: an empty cluster may replace one that was lost, and must not repeat its versions. Only `is_required`
/// makes a failure an error, since an import needs neither an admin nor upgraded nodes.
Result<void> start_new_versions(Client& client, const GlobalOptions& options, bool is_required) {
  constexpr std::chrono::seconds kRaisePatience{15};
  if (!is_required) {
    if (const auto topology = client.topology(); !topology) return topology.error();
    if (const auto is_empty = has_no_keys(client); !is_empty || !*is_empty) return {};
  }
  const auto made = client_options(options);
  auto raised = made ? raise_epochs(*made, 0, options.timeout.value_or(kRaisePatience)) : made.error();
  if (raised || is_required) return raised;
  warn("if this cluster replaces another one, it may repeat that one's ETags and resume tokens: " +
       raised.error().message);
  return {};
}

/// Of an import: what has become of the records, and how to go on.
int report_stopped(Error error, std::uint64_t stored, bool only_missing, bool json) {
  const int code = exit_code_of(error.code);
  if (code == kUsage && stored == 0) {
    error.message += "; nothing was stored";
  } else {
    error.message += "; " + std::to_string(stored) +
                     " records were stored. Import the whole input again; those records will be " +
                     (only_missing ? "skipped" : "overwritten");
  }
  report(error, json);
  return code == kUsage && stored > 0 ? kPartly : code;
}

int report_imported(const Importer& importer, bool may_be_empty, bool json) {
  const std::uint64_t leased = importer.leased().count + importer.leased_in_source().count;
  if (!may_be_empty && importer.done() + importer.existing() + importer.expired() + leased == 0)
    warn("the input has no records; check the program that wrote it");
  Json result = {{"imported", importer.done()}};
  std::string text = "imported " + std::to_string(importer.done()) + " records";
  if (importer.existing() > 0) {
    result["existing"] = importer.existing();
    text += "; skipped " + std::to_string(importer.existing()) + " keys that exist";
  }
  if (const KeyGroup& differing = importer.differing(); differing.count > 0) {
    result["differing"] = differing.count;
    warn(std::to_string(differing.count) + " skipped records differ from the cluster's values" +
         differing.examples);
  }
  if (importer.repeated() > 0) {
    result["repeated"] = importer.repeated();
    text += "; " + std::to_string(importer.repeated()) + " more had a repeated key";
  }
  if (leased > 0) result["leased"] = leased;
  if (importer.expired() > 0) result["expired"] = importer.expired();
  return print_answer(json, result, text + describe_expired(importer.expired()));
}

class ImportCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "import",
        .summary = "Load records from JSON, CSV, msgpack, Consul or etcd",
        .details =
            "JSON input is lines or an array of objects with key and value (key_b64 and value_b64 for "
            "binary data). CSV input needs a header with key and value. Both accept content_type, and "
            "ttl or ttl_ms. The input may be compressed with gzip. If a key is repeated, its last record "
            "is stored. Keys that have a lease, in the input or in the cluster, are skipped. A key from an "
            "export or an undo file keeps its deadline, and is skipped if that has passed.\n\nA file is "
            "checked before anything is stored, but a pipe is stored as it is read. After an error, fix "
            "the input and import all of it again.\n\nAn empty cluster first raises its epochs, so that "
            "it repeats no ETag of a cluster that it replaces.",
        .examples =
            "distrikv import all.jsonl\n"
            "python3 -m distrikv.from_redis redis://localhost | distrikv import\n"
            "consul kv export | distrikv import\n"
            "etcdctl get --prefix '' -w json | distrikv import\n",
        .exit_codes =
            "0 success, 2 usage error or invalid input (nothing stored), 3 cluster unavailable, 4 "
            "invalid input after some records were stored"};
  }

  void declare(Usage& usage) override {
    usage.argument("FILE", path_, "Input file (default: -, which is stdin)").optional();
    usage.choice("--format", source_.format,
                 {{"json", Format::json},
                  {"csv", Format::csv},
                  {"tsv", Format::tsv},
                  {"escaped-tsv", Format::escaped_tsv},
                  {"consul", Format::consul},
                  {"etcd", Format::etcd},
                  {"msgpack", Format::msgpack}},
                 "Input format (default: detected)");
    usage.option("--encoding", "NAME", source_.encoding,
                 "Encoding of text without a byte-order mark, such as windows-1252 (default: UTF-8)");
    usage.flag("--if-missing", source_.only_missing,
               "Skip keys that exist; of a repeated key, store the first record");
    usage.flag("--resume-ttls", source_.resumes_ttls,
               "Give each key the TTL that it had left at the export. Expired keys become valid again");
    Allowances& allows = source_.allows;
    usage.flag("--ignore-unknown-fields", allows.unknown_fields, "Drop JSON fields that cannot be stored");
    usage.flag("--allow-partial", allows.partial_export, "Accept an export that has failed, or lacks keys");
    usage.flag("--allow-empty-values", allows.no_values, "Accept an etcd export that has no values");
    usage.flag("--include-leased", allows.leased_records,
               "Store records that had a lease in their source, without the lease");
    usage.flag("--new-versions", new_versions_,
               "Raise the epochs even if the cluster has keys; each shard pauses briefly (needs an admin)");
    settings_.declare_ack(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    const bool is_stdin = path_.empty() || path_ == "-";
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(
        is_stdin ? nullptr : std::fopen(path_.c_str(), "rb"), std::fclose);
    source_.file = is_stdin ? stdin : file.get();
    if (source_.file == nullptr)
      return Error{Errc::bad_request, printable(path_) + " cannot be opened: " + std::strerror(errno)};
    // A parallel import may raise the epochs, which interrupts writes. Only idempotent ones may be repeated.
    settings_.make_writes_idempotent();
    settings_.mark_as_bulk();
    return settings_.with_client(options, [&](Client& client, const CallOptions&) -> Result<int> {
      auto read = check_input();
      ProgressMeter progress("Importing", ProgressMeter::Unit::records);
      Importer importer(client, source_.only_missing, options.timeout.value_or(kDefaultTimeout), progress,
                        [&] { return start_new_versions(client, options, new_versions_); });
      if (read) read = read_records(source_, [&](Record record) { return importer.add(std::move(record)); });
      if (!read && read.error().code == Errc::bad_request && path_.ends_with(kSetAsideSuffix))
        read = Error{Errc::bad_request,
                     read.error().message + "; convert this file with distrikv export-set-aside"};
      const Result<void> done = read ? importer.flush() : read.error();
      progress.clear();
      warn_of_skipped_leases(importer.leased());
      if (const KeyGroup& leased = importer.leased_in_source(); leased.count != 0)
        warn(describe_skipped_leases(leased) + ". To store them without their lease, add --include-leased");
      if (!done) return report_stopped(done.error(), importer.done(), source_.only_missing, options.json);
      std::error_code code;
      const bool is_device =
          std::filesystem::is_character_file(is_stdin ? "/dev/stdin" : path_, code);  // /dev/null
      return report_imported(importer, new_versions_ && is_device, options.json);
    });
  }

 private:
  Result<void> check_input() const {
    constexpr std::uint64_t kRecordsPerUpdate = 1000;
    ProgressMeter progress("Checking", ProgressMeter::Unit::records);
    std::uint64_t count = 0;
    return check_records(source_, [&](const Record&) {
      if (++count % kRecordsPerUpdate == 0) progress.set_done(count);
      return Result<void>();
    });
  }

  std::string path_;
  Source source_;
  bool new_versions_ = false;
  CallSettings settings_;
};

}  // namespace

void add_import_command(Commands& commands) { add<ImportCommand>(commands); }

}  // namespace dkv::cli
