// The fixture of the benchmarks' tests, and the checks of their reports.
#pragma once

#include <fstream>
#include <gtest/gtest.h>
#include <map>
#include <nlohmann/json.hpp>
#include <set>

#include "tests/e2e/process.hpp"
#include "tests/paths.hpp"

namespace dkv::e2e {

using Json = nlohmann::json;
using Names = std::set<std::string>;

/// The page with each generated part replaced by `replace(part)`.
template <class Replace>
std::string with_parts(std::string page, Replace replace) {
  for (std::size_t at = 0; (at = page.find("<!-- written by ", at)) != std::string::npos;) {
    at = page.find('\n', at) + 1;
    const std::size_t size = page.find("<!-- until here -->", at) - at;
    page.replace(at, size, replace(page.substr(at, size)));
  }
  return page;
}

class Bench : public testing::Test {
 protected:
  std::string run_dir() const { return (folder_.path() / "run").string(); }
  std::string json_file() const { return (folder_.path() / "found.json").string(); }
  Json found() const { return Json::parse(read_file(json_file())); }

  /// Runs a program of scripts/ on the programs of this build.
  static Finished script(std::vector<std::string> command) {
    command.front() = test::source_folder() + "/scripts/" + command.front();
    command.emplace_back("--no-build");
    return run(command,
               {.input = "", .environment = {"DISTRIKV_BIN=" + test::programs_folder()}, .timeout = 250s});
  }

  /// The same in its quick form, which must leave nothing but the JSON file.
  Finished quick(std::vector<std::string> command) const {
    command.insert(command.end(), {"--quick", "--run-dir", run_dir(), "--json", json_file()});
    Finished done = script(std::move(command));
    EXPECT_FALSE(std::filesystem::exists(run_dir()));
    return done;
  }

  /// Its output, after checking that it has succeeded.
  std::string printed_by(std::vector<std::string> command) const {
    const Finished done = quick(std::move(command));
    EXPECT_EQ(done.code, 0) << done.out << done.err;
    return done.out;
  }

  /// Runs the quick form of a program of tests/bench with --write, on a copy of the manual's page whose
  /// generated parts are stale. Returns those that it replaced, after checking that the rest is unchanged.
  std::string written_by(const std::string& program, std::vector<std::string> options) const {
    const std::filesystem::path source = test::source_folder();
    const std::filesystem::path page = "gateway/docs/benchmarks.md";
    for (const char* name : {"gateway/docs", "tests/bench"})
      std::filesystem::create_directories(folder_.path() / name);
    const std::string stale =
        with_parts(read_file(source / page), [](const std::string&) { return "stale\n"; });
    std::ofstream(folder_.path() / page) << stale;
    options.insert(options.begin(), {"/usr/bin/python3", "-B", (source / "tests/bench" / program).string(),
                                     "--programs", test::programs_folder(), "--run-dir", run_dir(), "--quick",
                                     "--json", json_file(), "--write", folder_.path().string()});
    const Finished done = run(options, {.input = "", .environment = {}, .timeout = 250s});
    EXPECT_EQ(done.code, 0) << done.out << done.err;
    EXPECT_FALSE(std::filesystem::exists(run_dir()));
    std::string written;
    const auto collect = [&](const std::string& part) {
      if (part != "stale\n") written += part;
      return "stale\n";
    };
    EXPECT_EQ(with_parts(read_file(folder_.path() / page), collect), stale);
    return written;
  }

  TemporaryFolder folder_;
};

inline Names keys_of(const Json& object) {
  Names names;
  for (const auto& item : object.items()) names.insert(item.key());
  return names;
}

inline void expect_load_figures(const Json& summary) {
  SCOPED_TRACE(summary.dump());
  for (const char* figure : {"ops_per_second", "p50_ms", "client_cpu", "server_cpu"})
    EXPECT_GT(summary.at(figure).get<double>(), 0.0) << figure;
  EXPECT_GE(summary.at("p99_ms"), summary.at("p50_ms"));
}

/// The ratio is that of the medians, and its range that of the rounds.
inline void expect_ratio(const Json& ratio, const Json& summary, const Json& reference,
                         const char* figure = "ops_per_second") {
  const auto quotient = [&](const Json& one, const Json& other) {
    return one.at(figure).get<double>() / other.at(figure).get<double>();
  };
  std::set<double> each;
  for (std::size_t i = 0; i < summary.at("rounds").size(); ++i)
    each.insert(quotient(summary.at("rounds").at(i), reference.at("rounds").at(i)));
  ASSERT_FALSE(each.empty());
  EXPECT_DOUBLE_EQ(ratio.at("median").get<double>(), quotient(summary, reference));
  EXPECT_DOUBLE_EQ(ratio.at("min").get<double>(), *each.begin());
  EXPECT_DOUBLE_EQ(ratio.at("max").get<double>(), *each.rbegin());
}

/// Checks every form of every installed system. Returns the rows by name.
inline std::map<std::string, Json> checked_rows(const Json& report) {
  std::map<std::string, Json> rows;
  for (const Json& row : report.at("rows")) {
    const Json& our_forms = row.at("systems").at("ours");
    const Json& ours = our_forms.at("forms").at(our_forms.at("fastest").get<std::string>());
    for (const auto& [system, figures] : row.at("systems").items()) {
      if (figures == "not installed") continue;
      const Json& fastest = figures.at("forms").at(figures.at("fastest").get<std::string>());
      for (const auto& [form, summary] : figures.at("forms").items()) {
        SCOPED_TRACE(::testing::Message() << row.at("name") << ' ' << system << ' ' << form);
        expect_load_figures(summary);
        EXPECT_LE(summary.at("ops_per_second"), fastest.at("ops_per_second"));
        if (system != "ours") expect_ratio(summary.at("ratio"), ours, summary);
      }
    }
    rows[row.at("name")] = row;
  }
  return rows;
}

inline void expect_forms(const Json& row, const std::string& system, const Names& forms) {
  const Json& figures = row.at("systems").at(system);
  if (figures == "not installed") return;
  EXPECT_EQ(keys_of(figures.at("forms")), forms) << row.at("name") << " " << system;
}

}  // namespace dkv::e2e
