// distrikv-sim: runs simulated clusters, and replays the seed of one that failed.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <map>
#include <tuple>
#include <unistd.h>

#include "gateway/common/program/decimal_option.hpp"
#include "tests/sim/clients/traffic.hpp"
#include "tests/sim/mutations.hpp"
#include "tests/sim/runs/everything.hpp"
#include "tests/sim/runs/presets.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"

namespace {

using namespace dkv::sim;
using ull = unsigned long long;

struct Options {
  std::uint64_t first = 1;
  std::uint64_t count = 1;
  std::uint64_t step = 1;
  std::uint64_t seconds = 60;
  bool only_failures = false;
  bool watches = false;
  bool repeats = false;
  bool types = false;
  bool slow_reads = false;
  bool backups = false;
  bool folders = false;
  bool layout = false;
  bool damage = false;
  bool mixed = false;
  bool min_in_sync = false;
  bool transactions = false;
  bool upgraded = false;
  bool sick = false;
  bool one_sick = false;
  bool leases = false;
  bool calm = false;
  bool everything = false;
  bool log = false;
};

double seconds_since(std::chrono::steady_clock::time_point began) {
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count();
}

bool judge(const std::vector<std::string>& violations) {
  for (const std::string& violation : violations) std::printf("  %s\n", violation.c_str());
  std::fflush(stdout);
  return violations.empty();
}

/// A crash ends even a run with --keep-going.
void name_seed_on_crash(std::uint64_t seed) {
  static std::string line;
  line = "seed " + std::to_string(seed) + " has crashed\n";
  std::fflush(stdout);
  for (const int number : {SIGSEGV, SIGABRT}) {
    std::signal(number, [](int caught) {
      std::ignore = ::write(STDERR_FILENO, line.data(), line.size());
      std::signal(caught, SIG_DFL);
      std::raise(caught);
    });
  }
}

/// The runs that had to serve while nodes stayed away, and to leave nothing for an operator.
struct OrdinaryRuns {
  ull count = 0;
  ull upgraded = 0;
  ull wiped = 0;
  std::map<std::string, ull> exceptions;  // of all runs

  void add(const FailoverResult& result) {
    for (const std::string& exception : result.exceptions) ++exceptions[exception];
    if (!result.is_ordinary) return;
    ++count;
    upgraded += result.was_upgraded;
    wiped += result.wiped != 0;
  }
  void print(ull seeds) const {
    std::printf("%llu of %llu seeds had only ordinary faults: %llu with an upgrade, %llu with a wiped disk\n",
                count, seeds, upgraded, wiped);
    for (const auto& [exception, runs] : exceptions) std::printf("  known limit in %llu: %s\n", runs, exception.c_str());
  }
};

bool run_one(const Options& asked, std::uint64_t seed, OrdinaryRuns& ordinary) {
  FailoverOptions options;
  options.seed = seed;
  options.length = std::chrono::seconds(asked.seconds);
  options.watches = asked.watches;
  options.repeats = asked.repeats;
  options.types = asked.types;
  options.slow_reads = asked.slow_reads;
  options.backups = asked.backups;
  options.transactions = asked.transactions;
  options.upgraded = asked.upgraded;
  options.leases = asked.leases;
  options.causes_faults = !asked.calm;
  options.prints_log = asked.log;
  const auto began = std::chrono::steady_clock::now();
  const bool folders = asked.folders || (asked.mixed && seed % 3 == 0);
  const bool layout = asked.layout || (asked.mixed && seed % 5 == 1 && !folders);
  const FailoverResult result = asked.everything     ? run_plan(draw_everything(options).plan)
                                : asked.damage       ? run_damage(options)
                                : folders            ? run_folders(options)
                                : layout             ? run_layout(options)
                                : asked.sick         ? run_sick(options)
                                : asked.one_sick     ? run_one_sick(options)
                                : asked.min_in_sync  ? run_min_in_sync(options)
                                : asked.transactions ? run_transactions(options)
                                : asked.leases       ? run_sharded(options)
                                                     : run_failover(options);
  ordinary.add(result);
  if (asked.only_failures && result.violations.empty()) return true;
  std::printf(
      "seed %llu: trace %016llx, %llu writes, %llu reads, %llu replica reads, %llu pages, %llu replica "
      "pages, %llu scans, %llu continued, %llu faults, %llu take-overs, %llu hand-overs, %llu moves, %llu "
      "wiped, %llu "
      "set back, %llu copies, %llu commands, %llu nodes and %llu shards removed, %llu restore points, %llu "
      "transactions, %.3f s%s\n",
      ull{seed}, ull{result.trace_hash}, ull{result.acknowledged_writes}, ull{result.reads},
      ull{result.replica_reads}, ull{result.pages}, ull{result.replica_pages}, ull{result.scans},
      ull{result.scans_continued}, ull{result.faults}, ull{result.take_overs}, ull{result.hand_overs},
      ull{result.moves}, ull{result.wiped}, ull{result.set_back}, ull{result.copies}, ull{result.commands},
      ull{result.removed}, ull{result.shards_removed}, ull{result.restore_points}, ull{result.transactions},
      seconds_since(began), result.violations.empty() ? "" : "  FAILED");
  if (asked.everything) std::printf("  with %s\n", draw_everything(options).summary.c_str());
  for (const std::string& exception : result.exceptions) std::printf("  known limit: %s\n", exception.c_str());
  if (asked.leases)
    std::printf(
        "  %llu expired leases, %llu locked updates, %llu fenced out, %llu queued, %llu woken reads\n",
        ull{result.expired_leases}, ull{result.locked_updates}, ull{result.fenced_out},
        ull{result.queued_hand_overs}, ull{result.woken_reads});
  return judge(result.violations);
}

bool run_one_scenario(Scenario scenario, const Options& asked) {
  scenario.prints_log = asked.log;
  const FailoverResult result = run_scenario(scenario);
  if (asked.only_failures && result.violations.empty()) return true;
  const std::string seed = asked.count > 1 ? " with seed " + std::to_string(scenario.seed) : "";
  std::printf("%-34s trace %016llx  %s%s\n", scenario.name, ull{result.trace_hash},
              result.violations.empty() ? "holds" : "FAILED", seed.c_str());
  return judge(result.violations);
}

bool print_mutations(const std::string& rule, std::uint64_t first, std::uint64_t count) {
  bool all = true;
  std::puts("The rules are stated in actors/safety-rules.md.");
  std::printf("%-20s %-64s %-32s %s\n", "RULE", "MUTATION", "NOTICED BY", "AS");
  for (const Mutation& mutation : mutations()) {
    if (!std::string_view(mutation.rule).starts_with(rule)) continue;
    const auto noticed = notice(mutation, first, count);
    all = all && noticed;
    const std::string what = noticed ? noticed->what.substr(0, noticed->what.find('\n')) : "NOT NOTICED";
    std::printf("%-20s %-64s %-32s %s\n", mutation.rule, mutation.what, noticed ? noticed->how.c_str() : "-",
                what.c_str());
    std::fflush(stdout);
  }
  return all;
}

void print_traffic(const std::vector<std::size_t>& sizes) {
  std::printf("%6s  %12s  %22s  %18s\n", "nodes", "ready after", "messages/s, each node",
              "messages per write");
  for (const std::size_t size : sizes) {
    const Traffic found = measure_traffic(size);
    std::printf("%6zu  %10.1f s  %22.1f  %18.2f\n", found.nodes, found.ready_seconds, found.at_rest,
                found.per_write);
    std::fflush(stdout);
  }
}

/// A mistyped name would run nothing, and look like a success. These return the error, or an empty string.
std::string check_rule(const std::string& prefix) {
  const auto matches = [&](const Mutation& one) { return std::string_view(one.rule).starts_with(prefix); };
  return std::ranges::any_of(mutations(), matches) ? "" : "no rule begins with " + prefix;
}

std::string check_scenario(const std::string& name) {
  return name == "all" || find_scenario(name) != nullptr ? "" : "no scenario is named " + name;
}

}  // namespace

int main(int argc, char** argv) {
  CLI::App app(
      "Runs simulated clusters under faults. Everything follows from the seed.\n"
      "Example: distrikv-sim --seed 1 --count 1000");
  Options options;
  app.add_option("--seed", options.first, "the first seed")->capture_default_str();
  app.add_option("--count", options.count, "how many seeds to run")->capture_default_str();
  app.add_option("--step", options.step, "from one seed to the next")
      ->capture_default_str()
      ->check(CLI::PositiveNumber);
  app.add_option("--seconds", options.seconds, "virtual seconds of each run, at least 30")
      ->capture_default_str()
      ->check(CLI::Range(30, 86400));
  app.add_flag("--watches", options.watches, "with clients who watch, too");
  app.add_flag("--repeats", options.repeats, "with clients who send writes again and read by sessions, too");
  app.add_flag("--transactions", options.transactions, "with transactions across shards");
  app.add_flag("--leases", options.leases, "with leases, locks and waits");
  app.add_flag("--calm", options.calm, "without faults; then leases must end and waiters wake on time");
  app.add_flag("--upgraded", options.upgraded, "a full stop, after which the data has an older format");
  app.add_flag("--slow-reads", options.slow_reads, "the stores are mostly not cached");
  app.add_flag("--types", options.types, "values have types, which reads must tell");
  app.add_flag("--backups", options.backups, "with a continuous backup, whose restore points are checked");
  app.add_flag(
      "--folders", options.folders,
      "other lives: clusters of any shape, in which data folders are lost or replaced by older copies");
  app.add_flag("--layout", options.layout,
               "other lives: nodes, copies, keepers' seats and shards are added and removed by command");
  app.add_flag("--damage", options.damage, "stores are damaged, and disks fail reads and syncs");
  app.add_flag("--min-in-sync", options.min_in_sync, "every write needs two copies, and no folder is lost");
  app.add_flag("--sick", options.sick, "slow and hung disks, thin links and lost large packets");
  app.add_flag("--one-sick", options.one_sick, "the same on one of three nodes, and the others must serve");
  app.add_flag("--mixed", options.mixed, "every third seed is of the first kind, every fifth of the second");
  app.add_flag("--everything", options.everything,
               "each seed draws a subset of all faults, commands and features")
      ->excludes("--folders", "--layout", "--damage", "--min-in-sync", "--sick", "--one-sick", "--mixed");
  app.add_flag("--log", options.log, "print the nodes' logs");
  app.add_flag("--only-failures", options.only_failures, "say nothing of seeds that hold");
  bool keeps_going = false;
  app.add_flag("--keep-going", keeps_going, "run the remaining seeds after one has failed");
  bool mutations_wanted = false;
  app.add_flag("--mutations", mutations_wanted,
               "break each rule of actors/safety-rules.md, and print which seed or scenario notices it; "
               "searches 300 seeds, or those of --seed and --count");
  std::string rule;
  app.add_option("--rule", rule, "of --mutations only those whose rule begins so: R7, or M")
      ->check(check_rule);
  std::string scenario;
  app.add_option("--scenario", scenario, "run this scripted life instead, or 'all' of them")
      ->check(check_scenario);
  std::vector<std::size_t> traffic;
  app.add_option("--traffic", traffic, "instead: what clusters of so many nodes say to each other")
      ->delimiter(',')
      ->check(CLI::Range(2, 1024));
  dkv::read_integers_as_decimal(app);
  CLI11_PARSE(app, argc, argv);
  if (!traffic.empty()) {
    print_traffic(traffic);
    return 0;
  }
  if (mutations_wanted)
    return print_mutations(rule, options.first, app.count("--count") > 0 ? options.count : 300) ? 0 : 1;
  if (!scenario.empty()) {
    bool held = true;
    for (const Scenario* listed : all_scenarios()) {
      Scenario one = *listed;
      if (scenario != "all" && scenario != one.name) continue;
      for (std::uint64_t i = 0; i < options.count; ++i) {
        one.seed = options.first + i * options.step;
        held = run_one_scenario(one, options) && held;
      }
    }
    return held ? 0 : 1;
  }
  std::uint64_t held = 0;
  OrdinaryRuns ordinary;
  for (std::uint64_t i = 0; i < options.count; ++i) {
    name_seed_on_crash(options.first + i * options.step);
    held += run_one(options, options.first + i * options.step, ordinary) ? 1U : 0U;
    if (held <= i && !keeps_going) return 1;
  }
  if (options.everything) ordinary.print(options.count);
  if (options.only_failures) std::printf("%llu seeds held\n", ull{held});
  return held == options.count ? 0 : 1;
}
