// The commands on a single key. To add one, write its class and list it in add_key_commands().
#include <cstdio>
#include <unistd.h>

#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/call_settings.hpp"
#include "gateway/json_bytes.hpp"
#include "messages/limits.hpp"

namespace dkv::cli {

namespace {

void declare_key(Usage& usage, std::string& key) {
  usage.argument("KEY", key, "1 to 480 bytes; put -- before a key that starts with a dash");
}

Result<Condition> parse_version_condition(const std::string& text) {
  const auto version = parse_position(text);
  if (!version) return Error{Errc::bad_request, '"' + text + "\" is not a version such as 7-1042"};
  return Condition{Condition::Kind::version, *version};
}

void declare_conditions(Usage& usage, OpCode operation, Condition& condition) {
  const auto require = [&condition](Condition::Kind kind) {
    return [&condition, kind] { condition.kind = kind; };
  };
  std::vector<Option> all = {
      usage.parsed("--if-version", "VERSION", condition, parse_version_condition,
                   "Only if the key has this version"),
      usage.flag("--if-exists", require(Condition::Kind::exists), "Only if the key exists")};
  if (!kind_of(operation).needs_record)
    all.push_back(
        usage.flag("--if-missing", require(Condition::Kind::missing), "Only if the key does not exist"));
  Option::exclusive(all);
}

Json answer_about(const std::string& key) {
  Json json;
  set_bytes(json, "key", key);
  return json;
}

/// A missing key is an answer, which JSON gives in its own words.
int report_missing(const std::string& key, bool json, const char* field) {
  if (json) {
    Json answer = answer_about(key);
    answer[field] = false;
    print(answer);
  } else {
    std::fprintf(stderr, "distrikv: no such key\n");
  }
  return kNotFound;
}

/// Of a change to a record that must be there: `field` says whether it was.
template <class Changed>
int report_change(const Result<Changed>& changed, const GlobalOptions& options, const std::string& key,
                  const char* field) {
  if (!changed && changed.error().code == Errc::not_found) return report_missing(key, options.json, field);
  if (!changed) return report(changed.error(), options.json);
  if (options.json) {
    Json answer = answer_about(key);
    answer[field] = true;
    answer["version"] = to_string(changed->version);
    print(answer);
  }
  return kOk;
}

class GetCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "get",
            .summary = "Print the value of a key",
            .examples =
                "distrikv get city\n"
                "distrikv get photo.jpg >photo.jpg\n"
                "distrikv get city --json --node 127.0.0.2:7001\n"};
  }

  void declare(Usage& usage) override {
    declare_key(usage, key_);
    settings_.declare_read(usage);
  }

  int run(const GlobalOptions& options) override {
    return settings_.with_client(options, [&](Client& client, const CallOptions& call) {
      const auto got = client.get_record(key_, call);
      if (!got && got.error().code == Errc::not_found) return report_missing(key_, options.json, "found");
      if (!got) return report(got.error(), options.json);
      if (options.json) {
        Json answer = answer_about(key_);
        answer["found"] = true;
        set_bytes(answer, "value", got->value);
        answer["version"] = to_string(got->version);
        if (got->ttl_ms != 0) answer["ttl_ms"] = got->ttl_ms;
        if (!got->content_type.empty()) answer["content_type"] = got->content_type;
        print(answer);
        return kOk;
      }
      if (isatty(STDOUT_FILENO) != 0) {
        print_escaped(got->value);
      } else {
        std::fwrite(got->value.data(), 1, got->value.size(), stdout);
      }
      return kOk;
    });
  }

 private:
  std::string key_;
  CallSettings settings_;
};

class SetCommand final : public Command {
 public:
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

  void declare(Usage& usage) override {
    declare_key(usage, key_);
    usage.argument("VALUE", value_, "Up to 16 MiB; - reads the value from stdin");
    usage.parsed("--ttl", "DURATION", ttl_, parse_ttl,
                 "Time to live, such as 30s or 7d; keep retains the current one");
    usage.option("--content-type", "TYPE", content_type_, "Media type of the value, such as text/css");
    declare_conditions(usage, OpCode::put, condition_);
    settings_.declare_write(usage);
  }

  int run(const GlobalOptions& options) override {
    // Before there is a client, whose first socket would be stdin where that was closed.
    const Result<std::string> bytes = value_ == "-" ? read_stdin(kMaxValueBytes) : value_;
    if (!bytes) return report(bytes.error(), options.json);
    return settings_.with_client(options, [&](Client& client, const CallOptions& call) {
      const auto put = client.put(key_, *bytes, condition_, ttl_, call, content_type_);
      if (!put) return report(put.error(), options.json);
      if (options.json) {
        Json answer = answer_about(key_);
        answer["created"] = put->created;
        answer["version"] = to_string(put->version);
        print(answer);
      }
      return kOk;
    });
  }

 private:
  std::string key_;
  std::string value_;
  std::string content_type_;
  Ttl ttl_;
  Condition condition_;
  CallSettings settings_;
};

class DelCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "del", .summary = "Delete a key", .examples = "distrikv del city\n"};
  }

  void declare(Usage& usage) override {
    declare_key(usage, key_);
    declare_conditions(usage, OpCode::remove, condition_);
    settings_.declare_write(usage);
  }

  int run(const GlobalOptions& options) override {
    return settings_.with_client(options, [&](Client& client, const CallOptions& call) {
      return report_change(client.remove(key_, condition_, call), options, key_, "deleted");
    });
  }

 private:
  std::string key_;
  Condition condition_;
  CallSettings settings_;
};

class TtlCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "ttl",
            .summary = "Print the remaining time to live of a key",
            .details = "Prints milliseconds, or \"forever\" if the key does not expire.",
            .examples = "distrikv ttl session/42\n"};
  }

  void declare(Usage& usage) override { declare_key(usage, key_); }

  int run(const GlobalOptions& options) override {
    return settings_.with_client(options, [&](Client& client, const CallOptions&) {
      const auto got = client.get(key_);
      if (!got && got.error().code == Errc::not_found) return report_missing(key_, options.json, "found");
      if (!got) return report(got.error(), options.json);
      if (options.json) {
        Json answer = answer_about(key_);
        answer["found"] = true;
        if (got->ttl_ms != 0) answer["ttl_ms"] = got->ttl_ms;
        print(answer);
      } else if (got->ttl_ms == 0) {
        std::puts("forever");
      } else {
        std::printf("%llums\n", static_cast<unsigned long long>(got->ttl_ms));
      }
      return kOk;
    });
  }

 private:
  std::string key_;
  CallSettings settings_;
};

class TouchCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "touch",
            .summary = "Change the time to live of a key",
            .examples =
                "distrikv touch session/42 30m\n"
                "distrikv touch lock 30s --if-version 7-1042\n"};
  }

  void declare(Usage& usage) override {
    declare_key(usage, key_);
    usage.parsed("TTL", "", ttl_, parse_ttl, "Time to live, such as 500ms, 30s, 5m, 12h, 7d or forever")
        .required();
    declare_conditions(usage, OpCode::touch, condition_);
    settings_.declare_write(usage);
  }

  int run(const GlobalOptions& options) override {
    return settings_.with_client(options, [&](Client& client, const CallOptions& call) {
      return report_change(client.touch(key_, ttl_, call, condition_), options, key_, "touched");
    });
  }

 private:
  std::string key_;
  Ttl ttl_;
  Condition condition_;
  CallSettings settings_;
};

class IncrCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "incr",
            .summary = "Increment a counter and print its new value",
            .examples =
                "distrikv incr visits\n"
                "distrikv incr stock --once order-17 -- -3\n"};
  }

  void declare(Usage& usage) override {
    declare_key(usage, key_);
    usage.argument("BY", amount_, "Amount to add (default: 1); a missing key counts as 0").optional();
    declare_conditions(usage, OpCode::increment, condition_);
    settings_.declare_write(usage);
  }

  int run(const GlobalOptions& options) override {
    return settings_.with_client(options, [&](Client& client, const CallOptions& call) {
      const auto counted = client.increment(key_, amount_, call, condition_);
      if (!counted) return report(counted.error(), options.json);
      if (options.json) {
        Json answer = answer_about(key_);
        answer["number"] = counted->number;
        answer["version"] = to_string(counted->version);
        print(answer);
      } else {
        std::printf("%lld\n", static_cast<long long>(counted->number));
      }
      return kOk;
    });
  }

 private:
  std::string key_;
  std::int64_t amount_ = 1;
  Condition condition_;
  CallSettings settings_;
};

}  // namespace

void add_key_commands(Commands& commands) {
  add<GetCommand, SetCommand, DelCommand, TtlCommand, TouchCommand, IncrCommand>(commands);
}

}  // namespace dkv::cli
