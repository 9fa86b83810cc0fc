// `distrikv check`: reads all that a stopped node has on disk, and says what is wrong with it and what to do
// about it. Changes nothing, so that it may be run on the only copy that is left.
#include <algorithm>
#include <cstdio>

#include "gateway/cli/cluster/offline_report.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/common/folder/folder_files.hpp"
#include "messages/text/list_text.hpp"

namespace dkv::cli {

namespace {

// ---- for people

void print_log(const LogSurvey& log) {
  if (log.segments == 0) {
    std::printf("  log    empty\n");
  } else if (log.problems.count + log.harmless.count > 0) {
    std::printf("  log    %s readable in %s, %s\n", counted(log.events, "event").c_str(),
                counted(log.segments, "segment").c_str(), format_size(log.bytes).c_str());
  } else {
    std::printf("  log    %s in %s, after %s up to %s, %s\n", counted(log.events, "event").c_str(),
                counted(log.segments, "segment").c_str(), to_string(log.begin).c_str(),
                to_string(log.end).c_str(), format_size(log.bytes).c_str());
  }
  if (log.unfinished_bytes > 0) {
    std::printf("         the last write (%s) is unfinished, which is normal after a crash, or damaged\n",
                format_size(log.unfinished_bytes).c_str());
  }
  if (log.left_over > 0) {
    std::printf("         %s left over from a reset or truncation, to be removed at the next start\n",
                counted(log.left_over, "segment").c_str());
  }
}

void print_store(const StoreSurvey& store) {
  if (!store.exists) {
    std::printf("  store  none yet\n");
    return;
  }
  const std::string applied = !store.applied                 ? "unreadable"
                              : *store.applied == Position{} ? "not written yet"
                                                             : "up to " + to_string(*store.applied);
  std::printf("  store  %s, %s in a file of %s, checkpoint %s\n", counted(store.records, "record").c_str(),
              format_size(store.bytes).c_str(), format_size(store.file_bytes).c_str(), applied.c_str());
  if (store.applied && store.reached && *store.reached > *store.applied) {
    std::printf("         a checkpoint up to %s is unfinished: the next start replays it from the log\n",
                to_string(*store.reached).c_str());
  }
  if (store.import) {
    std::printf("         a snapshot transfer is unfinished, %s so far: it resumes at the next start\n",
                counted(store.import->records, "record").c_str());
  }
}

void print_problems(const Problems& problems, const char* mark) {
  for (const Problem& problem : problems.first) {
    const std::string place =
        problem.offset ? " at offset " + std::to_string(*problem.offset) : std::string();
    const std::string file = problem.file.empty() ? "" : problem.file + place + ": ";
    print_escaped(std::string("  ").append(mark).append(" ").append(file).append(problem.what));
  }
  const std::uint64_t more = problems.count - problems.first.size();
  if (more > 0) std::printf("  %s and %llu more\n", mark, static_cast<unsigned long long>(more));
}

void print_advice(const ShardReport& report, const std::string& data) {
  std::printf(
      "  If another node has a replica of %s, start this node. It checks that replica, and then rebuilds\n"
      "  this one from it. distrikv status shows the progress.\n"
      "  If there is no sound replica, keep what is readable. With damaged ones, add --force, and\n"
      "  --from with a copy of each one's folder:\n"
      "    distrikv salvage %s --shard %s\n",
      report.name.c_str(), data.c_str(), report.name.c_str());
}

void print_words(const ShardReport& report, const std::string& data) {
  const bool sound = report.problems.count == 0;
  std::printf("shard %s: %s\n", report.name.c_str(),
              !report.unchecked.empty() ? "cannot be checked"
              : sound                   ? "sound"
                                        : counted(report.problems.count, "problem").c_str());
  if (!report.unchecked.empty()) {
    std::printf("  ! %s\n\n", report.unchecked.c_str());
    return;
  }
  print_log(report.log);
  print_store(report.store);
  print_problems(report.log.harmless, "- harmless:");
  print_problems(report.problems, "!");
  if (!sound) print_advice(report, data);
  std::printf("\n");
}

// ---- for scripts

Json json_of(const Problems& problems) {
  Json all = Json::array();
  for (const Problem& problem : problems.first) {
    Json& json = all.emplace_back(Json::object());
    if (!problem.file.empty()) json["file"] = problem.file;
    if (problem.offset) json["offset"] = *problem.offset;
    json["what"] = problem.what;
  }
  return all;
}

Json json_of(const ShardReport& report) {
  Json json{{"name", report.name}, {"sound", report.problems.count == 0 && report.unchecked.empty()}};
  if (!report.unchecked.empty()) {
    json["unchecked"] = report.unchecked;
    return json;
  }
  const LogSurvey& log = report.log;
  json["log"] = {{"segments", log.segments},
                 {"frames", log.frames},
                 {"events", log.events},
                 {"bytes", log.bytes},
                 {"begin", position_json(log.begin)},
                 {"end", position_json(log.end)},
                 {"sealed", log.is_sealed},
                 {"unfinished_bytes", log.unfinished_bytes},
                 {"left_over_segments", log.left_over},
                 {"spare_files", log.spares}};
  const StoreSurvey& store = report.store;
  json["store"] = {{"exists", store.exists},
                   {"format", store.format},
                   {"records", store.records},
                   {"bytes", store.bytes},
                   {"file_bytes", store.file_bytes}};
  if (store.applied) json["store"]["applied"] = position_json(*store.applied);
  if (store.import) json["store"]["copying"] = {{"records", store.import->records}};
  json["problem_count"] = report.problems.count;
  json["problems"] = json_of(report.problems);
  json["harmless"] = json_of(log.harmless);
  return json;
}

void print_json(const std::string& path, const Result<std::string>& node,
                const std::vector<FileDamage>& files, const std::vector<ShardReport>& reports, int code) {
  Json json{{"data", path}, {"sound", code == kOk}};
  if (node) {
    json["node"] = *node;
  } else {
    json["problem"] = node.error().message;
  }
  json["damaged_files"] = Json::array();
  for (const FileDamage& file : files) {
    json["damaged_files"].push_back(
        {{"file", file.file}, {"harmless", file.is_repairable}, {"remedy", file.remedy}});
  }
  json["shards"] = Json::array();
  for (const ShardReport& report : reports) json["shards"].push_back(json_of(report));
  print(json);
}

void print_summary(const std::vector<FileDamage>& files, const std::vector<ShardReport>& reports, int code) {
  for (const FileDamage& file : files) {
    std::printf("%s %s is damaged: %s.\n", file.is_repairable ? "- harmless:" : "!", file.file.c_str(),
                file.remedy.c_str());
  }
  if (code != kOk) return;
  const auto has_harmless = [](const ShardReport& report) { return report.log.harmless.count > 0; };
  const std::string shards = counted(reports.size(), "shard");
  if (files.empty() && std::ranges::none_of(reports, has_harmless)) {
    std::printf("All is well: %s checked.\n", shards.c_str());
  } else {
    std::printf("No data is lost, and the node can start: %s checked. But the disk has damaged files.\n",
                shards.c_str());
  }
}

int code_of(const std::vector<FileDamage>& files, const std::vector<ShardReport>& reports) {
  const auto has_problems = [](const ShardReport& report) { return report.problems.count > 0; };
  const auto is_unchecked = [](const ShardReport& report) { return !report.unchecked.empty(); };
  if (!std::ranges::all_of(files, &FileDamage::is_repairable) || std::ranges::any_of(reports, has_problems))
    return kProblems;
  return std::any_of(reports.begin(), reports.end(), is_unchecked) ? kUnavailable : kOk;
}

Result<int> check_folder(const std::string& path, bool json) {
  const auto data = DataFolder::inspect(path);
  if (!data) return data.error();
  const auto node = data->node_name();
  const auto names = data->shard_names();
  if (!names) return names.error();
  if (!node && node.error().code != Errc::corrupt) return node.error();
  const auto files = check_small_files(*data);
  if (!files) return files.error();
  const std::vector<ShardReport> reports = check_with_progress(*data, *names);
  const int code = code_of(*files, reports);
  if (json) {
    print_json(data->path(), node, *files, reports, code);
    return code;
  }
  std::printf("%s, %s\n\n", data->path().c_str(),
              node ? ("the data folder of node " + *node).c_str() : "a data folder");
  for (const ShardReport& report : reports) print_words(report, data->path());
  print_summary(*files, reports, code);
  return code;
}

class CheckCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "check",
            .summary = "Verify the data folder of a stopped node",
            .details =
                "Verifies all files, and that the log and the store of each shard match. Reports damage by "
                "file and offset, with recovery steps. Damage that loses nothing and stops no start is "
                "listed as harmless. The data is not modified.",
            .examples = "distrikv check /var/lib/distrikv/delhi\n",
            .exit_codes =
                "0 no problems or only harmless ones, 1 problems found, 2 usage error, 3 folder missing, "
                "unreadable or in use",
            .globals = Globals::json};
  }

  void declare(Usage& usage) override { usage.argument("DATA_DIR", path_, "Data folder").not_empty(); }

  Result<int> run(const GlobalOptions& options) override {
    auto checked = check_folder(path_, options.json);
    if (checked) return checked;
    report(checked.error(), options.json);
    return kUnavailable;
  }

 private:
  std::string path_;
};

}  // namespace

void add_check_command(Commands& commands) { add<CheckCommand>(commands); }

}  // namespace dkv::cli
