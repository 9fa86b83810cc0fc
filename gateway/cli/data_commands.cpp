// Commands over many keys: scan, count, del-all, export, import, batch.
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <functional>
#include <memory>
#include <unistd.h>

#include "gateway/cli/commands.hpp"
#include "gateway/cli/printable.hpp"
#include "gateway/http/kv/batch.hpp"
#include "gateway/json_bytes.hpp"
#include "messages/codec/pack.hpp"
#include "messages/limits.hpp"

namespace dkv::cli {

namespace {

/// How far long work has come, on a terminal's stderr.
class Progress {
 public:
  explicit Progress(const char* what) : what_(what), shows_(isatty(STDERR_FILENO) != 0) {}
  ~Progress() {
    if (shows_ && said_) std::fputc('\n', stderr);
  }
  void add(std::uint64_t records) {
    records_ += records;
    const auto now = std::chrono::steady_clock::now();
    if (!shows_ || now < next_) return;
    next_ = now + std::chrono::milliseconds(200);
    said_ = true;
    std::fprintf(stderr, "\r%s %llu records", what_, static_cast<unsigned long long>(records_));
  }

 private:
  const char* what_;
  bool shows_;
  bool said_ = false;
  std::uint64_t records_ = 0;
  std::chrono::steady_clock::time_point next_{};
};

/// Calls `take` with each page until that returns false or there is no more.
Result<void> for_each_page(Client& client, ScanOptions what,
                           const std::function<bool(const ScanResult&)>& take) {
  for (;;) {
    const auto page = client.scan(what);
    if (!page) return page.error();
    if (!take(*page) || page->cursor.empty()) return {};
    what.cursor = page->cursor;
  }
}

Json line_of(const rpc::ScanItem& item, bool keys_only) {
  Json json;
  if (item.is_group()) {
    set_bytes(json, "prefix", item.key);
    return json;
  }
  set_bytes(json, "key", item.key);
  if (!keys_only) set_bytes(json, "value", item.value);
  json["version"] = to_string(item.version);
  if (item.ttl_ms != 0) json["ttl_ms"] = item.ttl_ms;
  if (!item.content_type.empty()) json["content_type"] = item.content_type;
  return json;
}

void print_line(const rpc::ScanItem& item, bool keys_only, bool as_json) {
  if (as_json) {
    std::printf("%s\n", line_of(item, keys_only).dump().c_str());
    return;
  }
  std::string line = printable(item.key);
  if (!keys_only && !item.is_group()) line += '\t' + printable(item.value);
  std::puts(line.c_str());
}

void print_packed(const rpc::ScanItem& item) {
  std::string bytes;
  Packer out(bytes);
  out.array(kPackedFields + (item.content_type.empty() ? 0 : 1)).bytes(item.key).bytes(item.value);
  out.uint(item.version.epoch.value).uint(item.version.seq.value).uint(item.ttl_ms);
  if (!item.content_type.empty()) out.text(item.content_type);
  std::fwrite(bytes.data(), 1, bytes.size(), stdout);
}

/// Puts under way: at most so many, so that memory is bounded and answers are taken in.
class Importer {
 public:
  explicit Importer(Client& client) : client_(client), progress_("imported") {}

  Result<void> add(Record record) {
    bytes_ += record.key.size() + record.value.size();
    records_.push_back(std::move(record));
    if (records_.size() < kTogether && bytes_ < kTogetherBytes) return {};
    return flush();
  }

  Result<void> flush() {
    std::vector<Operation> puts;
    for (const Record& record : records_) puts.push_back(record.put());
    const auto results = client_.execute(puts);
    std::optional<Error> failure;
    for (std::size_t i = 0; i < results.size(); ++i) {
      const OperationResult& result = results[i];
      if (result.code == Errc::ok) {
        ++done_;
      } else if (!failure || result.code == Errc::unknown_outcome) {
        const bool is_mistake = exit_code_of(result.code) == kUsage;
        failure = Error{result.code, (is_mistake ? records_[i].place + ": " : "") + result.message};
      }
    }
    progress_.add(results.size());
    records_.clear();
    bytes_ = 0;
    if (failure) return *failure;
    return {};
  }

  std::uint64_t done() const { return done_; }

 private:
  static constexpr std::size_t kTogether = 1000;
  static constexpr std::size_t kTogetherBytes = std::size_t{4} << 20;

  Client& client_;
  Progress progress_;
  std::vector<Record> records_;
  std::size_t bytes_ = 0;
  std::uint64_t done_ = 0;
};

/// Of an import: what has become of the records, and how to go on.
int report_stopped(Error error, std::uint64_t stored, bool json) {
  const int code = exit_code_of(error.code);
  if (code == kUsage && stored == 0) {
    error.message += "; nothing was stored";
  } else {
    error.message +=
        "; " + std::to_string(stored) +
        " records were stored. To go on, import all of it again: what is stored is only stored once more";
  }
  report(error, json);
  return code == kUsage && stored > 0 ? kPartly : code;
}

}  // namespace

int scan(const Options& options, ScanOptions what, std::uint64_t most) {
  what.limit = static_cast<std::size_t>(std::min<std::uint64_t>(most, kMaxScanItems));
  return with_call(options, what.read, [&](Client& client, const CallOptions& call) {
    what.session = call.session;
    std::uint64_t left = most;
    const auto done = for_each_page(client, what, [&](const ScanResult& page) {
      for (const rpc::ScanItem& item : page.items) {
        if (left == 0) break;
        print_line(item, what.keys_only, options.json);
        --left;
      }
      return left > 0 && std::ferror(stdout) == 0;
    });
    return done ? kOk : report(done.error(), options.json);
  });
}

int count(const Options& options, ScanOptions what) {
  what.count_only = true;
  return with_call(options, what.read, [&](Client& client, const CallOptions& call) {
    what.session = call.session;
    std::uint64_t counted = 0;
    Progress progress("counted");
    const auto done = for_each_page(client, what, [&](const ScanResult& page) {
      counted += page.count;
      progress.add(page.count);
      return true;
    });
    if (!done) return report(done.error(), options.json);
    if (options.json) {
      print({{"count", counted}});
    } else {
      std::printf("%llu\n", static_cast<unsigned long long>(counted));
    }
    return kOk;
  });
}

int remove_all(const Options& options, RemoveOptions what) {
  return with_client(options, [&](Client& client) {
    std::uint64_t removed = 0;
    Progress progress("removed");
    do {
      const auto done = client.remove_all(what);
      if (!done) {
        Error error = done.error();
        if (removed > 0)
          error.message += "; " + std::to_string(removed) + " keys were removed: the same command goes on";
        return report(error, options.json);
      }
      removed += done->removed;
      progress.add(done->removed);
      what.cursor = done->cursor;
    } while (!what.cursor.empty());
    if (options.json) {
      print({{"deleted", removed}});
    } else {
      std::printf("deleted %llu keys\n", static_cast<unsigned long long>(removed));
    }
    return kOk;
  });
}

int export_records(const Options& options, ScanOptions what, Format format) {
  what.limit = kMaxScanItems;
  return with_client(options, [&](Client& client) {
    Progress progress("exported");
    const auto done = for_each_page(client, what, [&](const ScanResult& page) {
      for (const rpc::ScanItem& item : page.items) {
        if (format == Format::msgpack) {
          print_packed(item);
        } else {
          print_line(item, false, true);
        }
      }
      progress.add(page.items.size());
      return std::ferror(stdout) == 0;
    });
    return done ? kOk : report(done.error(), options.json);
  });
}

int import_records(const Options& options, const std::string& path, Source source) {
  const bool is_stdin = path.empty() || path == "-";
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(
      is_stdin ? nullptr : std::fopen(path.c_str(), "rb"), std::fclose);
  source.file = is_stdin ? stdin : file.get();
  if (source.file == nullptr)
    return report({Errc::bad_request, printable(path) + " cannot be opened: " + std::strerror(errno)},
                  options.json);
  return with_client(options, [&](Client& client) {
    Importer importer(client);
    const auto read = read_records(source, [&](Record record) { return importer.add(std::move(record)); });
    const Result<void> done = read ? importer.flush() : read.error();
    if (!done) return report_stopped(done.error(), importer.done(), options.json);
    if (options.json) {
      print({{"imported", importer.done()}});
    } else {
      std::printf("imported %llu records\n", static_cast<unsigned long long>(importer.done()));
    }
    return kOk;
  });
}

int batch(const Options& options) {
  // As much as an HTTP door takes, and more: base64 is longer than what it stands for.
  const auto text = read_stdin(2 * kMaxRequestBytes);
  if (!text) return report(text.error(), options.json);
  if (text->size() > 2 * kMaxRequestBytes)
    return report({Errc::too_large, "stdin holds more than a batch can"}, options.json);
  auto request = http::read_batch(*text);
  if (!request) return report(request.error(), options.json);
  return with_call(options, request->read, [&](Client& client, const CallOptions& call) {
    http::set_once(*request, call.once);
    const auto results = client.execute_request(*request, call.session);
    std::fputs(http::batch_json(request->operations, results).c_str(), stdout);
    int code = kOk;
    for (const OperationResult& result : results) {
      // What was aborted says nothing of why.
      const bool is_reason = !is_answer(result.code) && result.code != Errc::aborted;
      if (is_reason) code = std::max(code, exit_code_of(result.code));
    }
    return code;
  });
}

}  // namespace dkv::cli
