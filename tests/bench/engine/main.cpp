// `distrikv-bench`: what scripts/bench measures with. Each sub-command is one measurement, and prints it as
// JSON.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <fstream>
#include <nlohmann/json.hpp>

#include "gateway/common/program/decimal_option.hpp"
#include "tests/bench/engine/append_floor.hpp"
#include "tests/bench/engine/coordination.hpp"
#include "tests/bench/engine/etcd.hpp"
#include "tests/bench/engine/http.hpp"
#include "tests/bench/engine/load.hpp"
#include "tests/bench/engine/redis.hpp"
#include "tests/bench/engine/round_trip.hpp"
#include "tests/bench/engine/transfers.hpp"
#include "tests/bench/engine/trickle.hpp"

namespace dkv::bench {
namespace {

int report(const Error& error) {
  std::fprintf(stderr, "error: %s: %s\n", std::string(name_of(error.code)).c_str(), error.message.c_str());
  return 1;
}

int report(const Result<Outcome>& outcome) {
  if (!outcome) return report(outcome.error());
  nlohmann::ordered_json json{{"ops", outcome->ops},
                              {"seconds", outcome->seconds},
                              {"p50_ms", outcome->latency.percentile_ms(0.5)},
                              {"p99_ms", outcome->latency.percentile_ms(0.99)},
                              {"p999_ms", outcome->latency.percentile_ms(0.999)},
                              {"cpu_seconds", outcome->cpu_seconds},
                              {"checkpoints", outcome->checkpoints}};
  if (!outcome->ops_by_client.empty()) json["ops_by_client"] = outcome->ops_by_client;
  if (outcome->course) {
    json["began_ns"] = outcome->course->began().time_since_epoch() / std::chrono::nanoseconds(1);
    for (const Course::Step& step : outcome->course->steps())
      json["course"].push_back({{"ops", step.ops},
                                {"longest_ms", static_cast<double>(step.longest_ns) / 1e6},
                                {"latency_ms", step.latency.buckets()}});
  }
  std::printf("%s\n", json.dump().c_str());
  return 0;
}

/// The options of all subcommands, and the exit code of the one that ran.
struct Arguments {
  Load load;
  Trickle trickle;
  HttpLoad http;
  EtcdLoad etcd;
  RedisLoad redis;
  Transfers transfers;
  Coordination coordination;
  bool on_etcd = false;
  bool fills = false;
  bool shuffled = false;
  bool between = false;
  std::string folder;
  std::vector<std::string> samples;
  int code = 0;
};

void add_space(CLI::App& command, KeySpace& space) {
  command.add_option("--keys", space.keys, "Number of keys")->check(CLI::Range(1UL, 1UL << 31));
  command.add_option("--value-bytes", space.value_bytes, "Value size")->check(CLI::Range(1UL, 1UL << 20));
}

CLI::App& add_command(CLI::App& app, const char* name, const char* summary, std::string& endpoint,
                      KeySpace& space) {
  CLI::App& command = *app.add_subcommand(name, summary);
  command.add_option("--endpoint", endpoint, "The server, as HOST:PORT")->required();
  add_space(command, space);
  return command;
}

void add_samples(CLI::App& command, KeySpace& space, std::vector<std::string>& samples) {
  const auto read = [&space, &samples](const std::string& path) {
    std::ifstream file(path);
    for (std::string line; std::getline(file, line);) samples.push_back(line);
    if (samples.empty()) throw CLI::ValidationError("--values", "cannot read a line from " + path);
    space.samples = samples;
    space.value_bytes = kAnyLength;
  };
  command.add_option_function<std::string>("--values", read, "A UTF-8 file with one value per line")
      ->excludes("--value-bytes");
  command.add_flag("--sessions", space.sessions, "Values have a content type and a TTL");
}

void add_count(CLI::App& command, const char* name, std::size_t& count, const char* summary) {
  command.add_option(name, count, summary)->check(CLI::Range(1UL, 4096UL));
}

void add_seconds(CLI::App& command, double& seconds) {
  command.add_option("--seconds", seconds, "Duration")->check(CLI::PositiveNumber);
}

void add_rate(CLI::App& command, std::size_t& rate) {
  command.add_option("--rate", rate, "Calls per second, until standard input ends; latency includes waiting")
      ->check(CLI::Range(2UL, 1'000'000UL))
      ->excludes("--seconds");
}

/// Returns the two flags that mix reads and writes.
std::pair<CLI::Option*, CLI::Option*> add_mix(CLI::App& command, Mix& mix) {
  const auto add = [&](const char* name, Mix chosen, const char* summary) {
    return command.add_flag_callback(
        name, [&mix, chosen] { mix = chosen; }, summary);
  };
  CLI::Option* gets = add("--gets", Mix::gets, "Read instead of write");
  CLI::Option* mixed = add("--mixed", Mix::both, "Half reads and half writes, on Zipfian keys");
  CLI::Option* mostly = add("--mostly-gets", Mix::mostly_gets, "Nine reads to one write, on Zipfian keys");
  return {mixed->excludes(gets), mostly->excludes(gets, mixed)};
}

void add_cluster_commands(CLI::App& app, Arguments& given) {
  Load& load = given.load;
  CLI::App& loads = add_command(app, "load", "Run random operations on a cluster", load.endpoint, load.space);
  add_samples(loads, load.space, given.samples);
  const auto [mixed, mostly_gets] = add_mix(loads, load.mix);
  loads.add_flag("--between", given.between, "Use keys between the stored ones: misses or inserts")
      ->excludes(mixed, mostly_gets);
  loads.add_flag("--exactly-once", load.exactly_once, "Make writes idempotent");
  loads.add_option("--ack", load.ack, "Acknowledgement mode: committed or local")
      ->transform(CLI::CheckedTransformer(
          std::map<std::string, AckMode>{{"committed", AckMode::committed}, {"local", AckMode::local}}));
  CLI::Option* separate = loads.add_flag("--separate", load.separate, "A client per caller");
  add_count(loads, "--callers", load.callers, "Concurrent callers");
  add_count(loads, "--batch", load.batch, "Operations per call");
  add_seconds(loads, load.seconds);
  loads.add_option("--operations", load.operations, "End earlier, after about this many operations");
  loads
      .add_flag("--until-input-ends", load.until_input_ends,
                "Run until standard input ends, and report every 0.1 s interval")
      ->excludes(separate);
  loads.add_option("--checkpoints", load.checkpoints,
                   "Run up to four times as long, until this many checkpoints have finished");
  loads.callback([&] {
    if (given.between) load.mix = load.mix == Mix::gets ? Mix::misses : Mix::inserts;
    given.code = report(run_load(load));
  });

  CLI::App& fills = add_command(app, "fill", "Write every key once, in order", load.endpoint, load.space);
  add_samples(fills, load.space, given.samples);
  fills.add_flag("--shuffled", given.shuffled, "In random order instead");
  fills.add_flag("--text", load.space.text, "Values of letters, which a JSON batch returns without base64");
  fills.callback([&] { given.code = report(fill(load.endpoint, load.space, given.shuffled)); });

  CLI::App& trickles = *app.add_subcommand(
      "trickle", "Write to one shard at a fixed rate until standard input ends, and report new primaries");
  trickles.add_option("--endpoints", given.trickle.endpoints, "rpc endpoints of nodes")
      ->required()
      ->delimiter(',');
  trickles.add_option("--shard", given.trickle.shard, "Shard name")->required();
  trickles.add_option("--every-ms", given.trickle.every_ms, "Interval")->check(CLI::Range(1, 1000));
  trickles.callback([&] {
    if (const auto done = run_trickle(given.trickle); !done) given.code = report(done.error());
  });
}

void add_round_trip_commands(CLI::App& app, Arguments& given) {
  Load& load = given.load;
  const auto add = [&](const char* name, const char* summary, auto measure) {
    CLI::App& command = add_command(app, name, summary, load.endpoint, load.space);
    add_seconds(command, load.seconds);
    command.callback([&, measure] { given.code = report(measure(load.endpoint, load.space, load.seconds)); });
  };
  add("get", "Run synchronous GETs, one at a time", run_gets);
  add("echo", "Run bare libzmq round trips to echo-server", run_echo);
  add_command(app, "echo-server", "Answer every libzmq message with a value", load.endpoint, load.space)
      .callback([&] { given.code = report(serve_echo(load.endpoint, load.space.value_bytes)); });
}

void add_http_command(CLI::App& app, Arguments& given) {
  HttpLoad& http = given.http;
  CLI::App& command = add_command(app, "http", "Run random operations over HTTP; --endpoint is an rpc port",
                                  http.endpoint, http.space);
  command.add_option("--credentials", http.credentials, "A user's file, for a secure cluster")
      ->envname("DISTRIKV_CREDENTIALS");
  add_samples(command, http.space, given.samples);
  const auto [mixed, mostly_gets] = add_mix(command, http.mix);
  command.add_flag("--exactly-once", http.exactly_once, "Give each single put an idempotency key");
  add_count(command, "--callers", http.callers, "Concurrent callers, each with a connection to every node");
  add_count(command, "--batch", http.batch, "Keys per call; more than one make it a JSON batch");
  command.add_flag("--forward", http.forward, "Send each key to a node that has to forward it")
      ->excludes("--batch");
  command.get_option("--batch")->excludes(mixed, mostly_gets, "--exactly-once");
  add_seconds(command, http.seconds);
  add_rate(command, http.rate);
  command.callback([&] { given.code = report(run_http_load(http)); });
}

void add_etcd_command(CLI::App& app, Arguments& given) {
  EtcdLoad& etcd = given.etcd;
  CLI::App& command = add_command(app, "etcd", "Run random operations on etcd", etcd.endpoint, etcd.space);
  command.add_flag("--gets", etcd.gets, "Read instead of write");
  command.add_flag("--fill", given.fills, "Write every key once instead");
  add_count(command, "--connections", etcd.connections, "gRPC connections");
  add_count(command, "--in-flight", etcd.in_flight, "Concurrent calls per connection");
  add_count(command, "--batch", etcd.batch, "Keys per call; more than one make it a Txn");
  add_seconds(command, etcd.seconds);
  command.callback(
      [&] { given.code = report(given.fills ? fill_etcd(etcd.endpoint, etcd.space) : run_etcd(etcd)); });
}

void add_redis_command(CLI::App& app, Arguments& given) {
  RedisLoad& redis = given.redis;
  CLI::App& command =
      add_command(app, "redis", "Run random operations on Redis or Valkey", redis.endpoint, redis.space);
  add_samples(command, redis.space, given.samples);
  const auto [mixed, mostly_gets] = add_mix(command, redis.mix);
  command.add_flag("--multi", redis.multi, "Send a batch as MSET or MGET, not as a pipeline")
      ->excludes(mixed, mostly_gets, "--sessions");
  command.add_flag("--fill", given.fills, "Write every key once instead");
  add_count(command, "--connections", redis.connections, "Connections");
  add_count(command, "--in-flight", redis.in_flight, "Concurrent batches per connection");
  add_count(command, "--batch", redis.batch, "Keys per batch");
  add_seconds(command, redis.seconds);
  add_rate(command, redis.rate);
  add_count(command, "--wait", redis.wait, "After a batch that writes, WAIT for this many replicas");
  add_count(command, "--waitaof", redis.waitaof, "The same with WAITAOF");
  command.add_option("--other-primary", redis.other_primaries, "Shares the connections and keys; repeatable")
      ->excludes("--fill");
  command.get_option("--wait")->excludes("--rate", "--fill");
  command.get_option("--waitaof")->excludes("--rate", "--fill", "--wait");
  command.callback(
      [&] { given.code = report(given.fills ? fill_redis(redis.endpoint, redis.space) : run_redis(redis)); });
}

void add_transfers_command(CLI::App& app, Arguments& given) {
  using Step = Transfers::Step;
  using Pairs = Transfers::Pairs;
  Transfers& transfers = given.transfers;
  CLI::App& command = *app.add_subcommand("transfers", "Run transfers between two accounts");
  command.add_option("--endpoint", transfers.endpoint, "The server, as HOST:PORT")->required();
  command.add_option("--accounts", transfers.accounts, "Number of accounts")
      ->check(CLI::Range(2UL, 1UL << 31));
  command.add_option("--step", transfers.step, "fill the accounts, run transfers, or verify the sum")
      ->transform(CLI::CheckedTransformer(
          std::map<std::string, Step>{{"fill", Step::fill}, {"run", Step::run}, {"verify", Step::verify}}));
  CLI::Option* etcd = command.add_flag("--etcd", given.on_etcd, "The server is etcd");
  command.add_option("--pairs", transfers.pairs, "Which two accounts: any, across-shards or one-slot")
      ->transform(CLI::CheckedTransformer(std::map<std::string, Pairs>{
          {"any", Pairs::any}, {"across-shards", Pairs::across_shards}, {"one-slot", Pairs::one_slot}}))
      ->excludes(etcd);
  add_count(command, "--clients", transfers.clients, "Clients");
  add_count(command, "--in-flight", transfers.in_flight, "Concurrent transfers per client");
  command.add_flag("--transact", transfers.transact, "Use transact(), not a batch of two increments")
      ->excludes(etcd, "--in-flight");
  add_seconds(command, transfers.seconds);
  command.callback(
      [&] { given.code = report(given.on_etcd ? run_etcd_transfers(transfers) : run_transfers(transfers)); });
}

void add_coordination_command(CLI::App& app, Arguments& given) {
  using Work = Coordination::Work;
  Coordination& plan = given.coordination;
  CLI::App& command = *app.add_subcommand("coordination", "Use locks, waiting reads or leases");
  command.add_option("--endpoints", plan.endpoints, "The servers, as HOST:PORT")->required()->delimiter(',');
  command.add_option("--work", plan.work, "locks or wakeups; waiters or leases, until standard input ends")
      ->transform(CLI::CheckedTransformer(std::map<std::string, Work>{{"locks", Work::locks},
                                                                      {"wakeups", Work::wakeups},
                                                                      {"waiters", Work::waiters},
                                                                      {"leases", Work::leases}}));
  command.add_flag("--etcd", given.on_etcd, "The servers are etcd");
  add_count(command, "--clients", plan.clients, "Clients that share the lock or the leases");
  command.add_option("--count", plan.count, "Number of waiters or leases")->check(CLI::Range(1UL, 1UL << 20));
  command.add_option("--ttl", plan.ttl_seconds, "Seconds that a lease lasts")->check(CLI::Range(2, 3600));
  add_seconds(command, plan.seconds);
  command.callback(
      [&] { given.code = report(run_coordination(plan, given.on_etcd ? join_etcd : join_cluster)); });
}

void add_append_command(CLI::App& app, Arguments& given) {
  Load& load = given.load;
  CLI::App& command = *app.add_subcommand("append", "Append batches to a file, with fdatasync after each");
  command.add_option("--folder", given.folder, "An empty folder")->required()->check(CLI::ExistingDirectory);
  add_count(command, "--batch", load.batch, "Records per batch");
  add_seconds(command, load.seconds);
  add_space(command, load.space);
  command.callback(
      [&] { given.code = report(run_append(given.folder, load.space, load.batch, load.seconds)); });
}

int run(int argc, char** argv) {
  CLI::App app("Takes one measurement and prints it as a line of JSON. scripts/bench combines them.");
  app.require_subcommand(1);
  Arguments given;
  add_cluster_commands(app, given);
  add_round_trip_commands(app, given);
  add_http_command(app, given);
  add_etcd_command(app, given);
  add_redis_command(app, given);
  add_transfers_command(app, given);
  add_coordination_command(app, given);
  add_append_command(app, given);
  read_integers_as_decimal(app);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : 2;
  }
  return given.code;
}

}  // namespace
}  // namespace dkv::bench

int main(int argc, char** argv) { return dkv::bench::run(argc, argv); }
