// The commands on a single key. To add one, write its class and list it in add_key_commands().
#include <cstdio>
#include <unistd.h>

#include "gateway/cli/backup/point_reads.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/call_settings.hpp"
#include "gateway/cli/data/durations.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/text/json_bytes.hpp"
#include "gateway/text/lease_text.hpp"
#include "messages/limits.hpp"

namespace dkv::cli {

namespace {

Result<Condition> parse_version_condition(const std::string& text) {
  const auto version = parse_position(text);
  if (!version) return Error{Errc::bad_request, '"' + text + "\" is not a version such as 7-1042"};
  return Condition{Condition::Kind::version, *version};
}

/// A command whose first argument is a key.
class KeyCommand : public Command {
 public:
  void declare(Usage& usage) final {
    usage.argument("KEY", key_, "1 to 480 bytes; put -- before a key that starts with a dash");
    declare_options(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    json_ = options.json;
    return settings_.with_client(
        options, [this](Client& client, const CallOptions& call) { return send(client, call); });
  }

 protected:
  /// The conditions, and the other options of a write.
  void declare_write(Usage& usage, OpCode operation) {
    const auto require = [this](Condition::Kind kind) { return [this, kind] { condition_.kind = kind; }; };
    std::vector<Option> all = {
        usage.parsed("--if-version", "VERSION", condition_, parse_version_condition,
                     "Only if the key has this version, which get --json shows"),
        usage.flag("--if-exists", require(Condition::Kind::exists), "Only if the key exists")};
    if (!kind_of(operation).needs_record)
      all.push_back(
          usage.flag("--if-missing", require(Condition::Kind::missing), "Only if the key does not exist"));
    Option::exclusive(all);
    settings_.declare_write(usage);
  }

  /// The key, followed by these fields.
  Json answer(const Json& fields) const {
    Json json;
    set_bytes(json, "key", key_);
    json.update(fields);
    json.update(source_fields_);
    return json;
  }

  /// A missing key is an answer, which JSON gives by setting `field` to false. Other errors are returned.
  Result<int> report_if_missing(const Error& error, const char* field) const {
    if (error.code != Errc::not_found) return error;
    if (json_) {
      print(answer({{field, false}}));
    } else {
      std::fprintf(stderr, "distrikv: no such key\n");
    }
    return kNotFound;
  }

  /// Of a change to a record that must be there: `field` says whether it was.
  template <class Changed>
  Result<int> report_change(const Result<Changed>& changed, const char* field) const {
    if (!changed) return report_if_missing(changed.error(), field);
    if (json_) print(answer({{field, true}, {"version", to_string(changed->version)}}));
    return kOk;
  }

  std::string key_;
  Condition condition_;
  CallSettings settings_;
  bool json_ = false;
  Json source_fields_ = Json::object();  // of an answer from a backup

 private:
  virtual void declare_options(Usage& /*usage*/) {}
  virtual Result<int> send(Client& client, const CallOptions& call) = 0;
};

class GetCommand final : public KeyCommand {
  Help help() const override {
    return {.name = "get",
            .summary = "Print the value of a key",
            .details =
                "With --from, it reads a backup folder and needs no cluster. A missing folder or restore "
                "point then has exit code 2, and a damaged file 3.",
            .examples =
                "distrikv get city\n"
                "distrikv get photo.jpg >photo.jpg\n"
                "distrikv get leader --wait 1m --changed-from 7-1042\n"
                "distrikv get city --from /backups/shop --at 'yesterday 18:00'\n"
                "distrikv get city --json --node 127.0.0.2:7001\n"};
  }

  void declare_options(Usage& usage) override {
    usage.duration("--wait", wait_, kWaitRange, "Wait this long for a missing key");
    usage.parsed("--changed-from", "VERSION", condition_, parse_version_condition,
                 "With --wait: wait instead until the key no longer has this version");
    settings_.declare_read(usage);
    source_.declare_source(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    if (const auto checked = source_.check_source(); !checked) return checked.error();
    if (source_.folder.empty()) return KeyCommand::run(options);
    if (wait_ || condition_ != Condition{} || settings_.has_read_options())
      return Error{Errc::bad_request,
                   "--from cannot be combined with --wait, --changed-from, --replica or --session"};
    json_ = options.json;
    return print_record(read_backup());
  }

  Result<RecordResult> read_backup() {
    if (const auto checked = check_user_key(key_); !checked) return checked.error();
    const auto point = open_source_point(source_);
    if (!point) return point.error();
    source_fields_["point"] = restore_point_json((*point)->info());
    Result<RecordResult> got = Error{Errc::not_found, {}};
    const auto read = read_point_key(**point, key_, [&](const backup::RestoredRecord& record) {
      got = RecordResult{{std::string(record.value), record.version, record.ttl_ms},
                         std::string(record.content_type)};
      if (record.is_leased) source_fields_["leased"] = true;
      return Result<void>();
    });
    if (!read) return source_error(source_.folder, read.error());
    return got;
  }

  Result<int> send(Client& client, const CallOptions& call) override {
    if (!wait_ && condition_ != Condition{}) return Error{Errc::bad_request, "--changed-from needs --wait"};
    if (wait_ && (call.read == ReadMode::replica || call.session))
      return Error{Errc::bad_request, "--wait cannot be combined with --replica or --session"};
    return print_record(wait_ ? client.wait(key_, condition_.version, *wait_)
                              : client.get_record(key_, call));
  }

  Result<int> print_record(const Result<RecordResult>& got) const {
    if (!got) return report_if_missing(got.error(), "found");
    if (json_) {
      Json record = answer({{"found", true}});
      set_bytes(record, "value", got->value);
      record["version"] = to_string(got->version);
      if (got->ttl_ms != 0) record["ttl_ms"] = got->ttl_ms;
      if (got->lease) record["lease"] = to_string(got->lease);
      if (!got->content_type.empty()) record["content_type"] = got->content_type;
      print(record);
    } else if (isatty(STDOUT_FILENO) != 0) {
      print_escaped(got->value);
    } else {
      std::fwrite(got->value.data(), 1, got->value.size(), stdout);
    }
    return kOk;
  }

  std::optional<std::chrono::milliseconds> wait_;
  PointChoice source_;
};

class SetCommand final : public KeyCommand {
  Help help() const override {
    return {.name = "set",
            .summary = "Store a value",
            .examples =
                "distrikv set city Delhi\n"
                "distrikv set photo.jpg - <photo.jpg\n"
                "distrikv set leader me --if-missing --ttl 30s\n"
                "distrikv set city Mumbai --if-version 7-1042\n"
                "distrikv set flags -- --verbose\n"};
  }

  void declare_options(Usage& usage) override {
    usage.argument("VALUE", value_, "Up to 16 MiB; - reads the value from stdin");
    Option::exclusive(
        {usage.parsed("--ttl", "DURATION", ttl_, read_ttl_option,
                      "Time to live, such as 30s or 7d; keep retains the current one (default: no expiry)"),
         usage.parsed("--lease", "LEASE", lease_, read_lease_id, "Delete the key when this lease ends")});
    usage.option("--content-type", "TYPE", content_type_, "Media type of the value, such as text/css");
    declare_write(usage, OpCode::put);
  }

  Result<int> run(const GlobalOptions& options) override {
    // Before there is a client, whose first socket would be stdin where that was closed.
    if (value_ == "-") {
      auto bytes = read_stdin(kMaxValueBytes);
      if (!bytes) return bytes.error();
      value_ = std::move(*bytes);
    }
    return KeyCommand::run(options);
  }

  Result<int> send(Client& client, const CallOptions& call) override {
    const auto put = lease_ ? client.put_with_lease(key_, value_, lease_, condition_, call, content_type_)
                            : client.put(key_, value_, condition_, ttl_, call, content_type_);
    if (!put) return put.error();
    if (json_) print(answer({{"created", put->created}, {"version", to_string(put->version)}}));
    return kOk;
  }

  std::string value_;
  std::string content_type_;
  Ttl ttl_;
  LeaseId lease_;
};

class DelCommand final : public KeyCommand {
  Help help() const override {
    return {.name = "del", .summary = "Delete a key", .examples = "distrikv del city\n"};
  }

  void declare_options(Usage& usage) override { declare_write(usage, OpCode::remove); }

  Result<int> send(Client& client, const CallOptions& call) override {
    return report_change(client.remove(key_, condition_, call), "deleted");
  }
};

class TtlCommand final : public KeyCommand {
  Help help() const override {
    return {.name = "ttl",
            .summary = "Print the remaining time to live of a key",
            .details = "Prints milliseconds, or \"forever\" if the key does not expire.",
            .examples = "distrikv ttl session/42\n"};
  }

  Result<int> send(Client& client, const CallOptions& /*call*/) override {
    const auto got = client.get(key_);
    if (!got) return report_if_missing(got.error(), "found");
    if (got->ttl_ms == 0) return print_answer(json_, answer({{"found", true}}), "forever");
    return print_answer(json_, answer({{"found", true}, {"ttl_ms", got->ttl_ms}}),
                        std::to_string(got->ttl_ms) + "ms");
  }
};

class TouchCommand final : public KeyCommand {
  Help help() const override {
    return {.name = "touch",
            .summary = "Change the time to live of a key",
            .examples =
                "distrikv touch session/42 30m\n"
                "distrikv touch lock 30s --if-version 7-1042\n"};
  }

  void declare_options(Usage& usage) override {
    Option::exclusive({usage
                           .parsed("TTL", "", ttl_, read_ttl_option,
                                   "Time to live, such as 500ms, 30s, 5m, 12h, 7d or forever")
                           .optional(),
                       usage.parsed("--lease", "LEASE", lease_, read_lease_id,
                                    "Instead of TTL: delete the key when this lease ends")});
    declare_write(usage, OpCode::touch);
  }

  Result<int> send(Client& client, const CallOptions& call) override {
    if (lease_) return report_change(client.touch_with_lease(key_, lease_, call, condition_), "touched");
    if (!ttl_) return Error{Errc::bad_request, "TTL is required, or --lease"};
    return report_change(client.touch(key_, *ttl_, call, condition_), "touched");
  }

  std::optional<Ttl> ttl_;
  LeaseId lease_;
};

class IncrCommand final : public KeyCommand {
  Help help() const override {
    return {.name = "incr",
            .summary = "Increment a counter and print its new value",
            .examples =
                "distrikv incr visits\n"
                "distrikv incr rate/ada --max 100 --ttl 1m\n"
                "distrikv incr stock --min 0 --once order-17 -- -3\n"};
  }

  void declare_options(Usage& usage) override {
    usage.argument("BY", amount_, "Amount to add (default: 1); a missing key counts as 0").optional();
    usage.option("--min", "N", bounds_.min, "Fail if the sum would be less");
    usage.option("--max", "N", bounds_.max, "Fail if the sum would be greater");
    usage.parsed("--ttl", "DURATION", ttl_, read_ttl_option, "Time to live, if the counter is new");
    declare_write(usage, OpCode::increment);
  }

  Result<int> send(Client& client, const CallOptions& call) override {
    const auto sum = client.increment(key_, amount_, call, condition_, bounds_, ttl_);
    if (!sum) return sum.error();
    return print_answer(json_, answer({{"number", sum->number}, {"version", to_string(sum->version)}}),
                        std::to_string(sum->number));
  }

  std::int64_t amount_ = 1;
  Bounds bounds_;
  Ttl ttl_;
};

}  // namespace

void add_key_commands(Commands& commands) {
  add<GetCommand, SetCommand, DelCommand, TtlCommand, TouchCommand, IncrCommand>(commands);
}

}  // namespace dkv::cli
