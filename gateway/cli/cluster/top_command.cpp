// `distrikv top`: has the nodes sample their requests, and prints the busiest shards, clients and keys.
#include <algorithm>
#include <cmath>

#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/diagnosis/traffic.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::seconds kTopSampleTime{2};

using LoadMeasure = std::uint64_t (Load::*)() const;

Cell rate_cell(std::uint64_t count) {
  const auto tenths = static_cast<std::uint64_t>(std::ceil(per_second(count) * 10));
  if (tenths == 0 || tenths >= 100) return {std::to_string(tenths / 10)};
  return {std::to_string(tenths / 10) + "." + std::to_string(tenths % 10)};
}

Table load_table(std::vector<std::string> subjects) {
  subjects.insert(subjects.begin(), {"READS/S", "WRITES/S", "READ/S", "WRITTEN/S", "LARGEST VALUE"});
  return Table(std::move(subjects));
}

void add_load_row(Table& table, const Load& load, const std::vector<std::string>& subjects) {
  std::vector<Cell> row{rate_cell(load.reads),
                        rate_cell(load.writes),
                        {format_size(load.read_bytes / ClusterTraffic::kRateSeconds)},
                        {format_size(load.written_bytes / ClusterTraffic::kRateSeconds)},
                        {format_size(load.largest_value)}};
  for (const std::string& text : subjects) row.push_back({printable_field(text)});
  table.add(std::move(row));
}

LoadRows first_by(LoadMeasure measure, LoadRows rows, std::size_t limit) {
  std::ranges::stable_sort(rows, std::greater(), [&](const LoadRow& row) { return (row.load.*measure)(); });
  rows.resize(std::min(rows.size(), limit));
  return rows;
}

void print_busiest_keys(const ClusterTraffic& traffic, LoadMeasure measure, std::size_t limit) {
  Table table = load_table({"SHARD", "MAIN USER", "MAIN CLIENT", "KEY"});
  for (const auto& [subject, load] : first_by(measure, busiest(traffic.keys, limit), limit)) {
    const LoadRows senders = first_by(measure, senders_of(traffic.senders, subject.key), 1);
    const LoadSubject sender = senders.empty() ? LoadSubject{} : senders.front().subject;
    add_load_row(table, load, {subject.shard, sender.user, sender.client, subject.key});
  }
  table.print();
}

void print_traffic(const std::vector<NodeTraffic>& nodes, std::size_t limit, bool with_keys) {
  const ClusterTraffic traffic(nodes);
  const std::string time = format_duration(sampled_time(nodes));
  if (traffic.clients.empty()) return print_escaped("No requests were sampled in the last " + time + ".");
  print_escaped("Estimates from samples of the last " + time + ".\n\nShards");
  Table shards = load_table({"SHARD"});
  for (const auto& [subject, load] : busiest(traffic.shards, traffic.shards.size()))
    add_load_row(shards, load, {subject.shard});
  shards.print();
  print_escaped("\nClients");
  Table clients = load_table({"USER", "CLIENT"});
  for (const auto& [subject, load] : busiest(traffic.clients, limit))
    add_load_row(clients, load, {subject.user, subject.client});
  clients.print();
  if (!with_keys) return print_escaped("\nOnly an admin sees keys.");
  print_escaped("\nKeys by operations");
  print_busiest_keys(traffic, &Load::operations, limit);
  print_escaped("\nKeys by bytes");
  print_busiest_keys(traffic, &Load::bytes, limit);
}

class TopCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "top",
            .summary = "Show the busiest shards, clients and keys",
            .details =
                "The nodes sample their requests for 2 seconds, and stop 10 seconds after the last report. "
                "With credentials, it needs the role monitor, and only an admin sees keys.",
            .examples =
                "distrikv top\n"
                "distrikv top --limit 30 --json\n",
            .exit_codes = "0 every node has reported, 2 usage error or access denied, 3 a node has not"};
  }

  void declare(Usage& usage) override {
    usage.option("--limit", "N", limit_, "Keys and clients to show, by operations and by bytes (default 10)")
        .range(1, kMaxTopRows);
  }

  Result<int> run(const GlobalOptions& options) override {
    auto made = client_options(options);
    if (!made) return made.error();
    Observer client(*made);
    const auto view = look_at_cluster(client);
    if (!view) return view.error();
    auto nodes = ask_for_traffic(client, *view, true);
    const auto has_report = [](const NodeTraffic& node) { return node.report.has_value(); };
    if (sampled_time(nodes) < kTopSampleTime && std::ranges::any_of(nodes, has_report)) {
      Wait("a traffic sample").pause(kTopSampleTime - sampled_time(nodes));
      nodes = ask_for_traffic(client, *view, true);
    }
    const bool with_keys = std::ranges::any_of(
        nodes, [](const NodeTraffic& node) { return node.report && node.report->has_keys; });
    if (options.json) {
      print(top_json(nodes, limit_, with_keys));
    } else if (std::ranges::any_of(nodes, has_report)) {
      print_traffic(nodes, limit_, with_keys);
    }
    for (const auto& [node, report] : nodes) {
      if (!report) warn("the requests of node " + node + " are missing: " + report.error().message);
    }
    return std::ranges::all_of(nodes, has_report) ? kOk : kUnavailable;
  }

 private:
  std::size_t limit_ = kDefaultTopRows;
};

}  // namespace

void add_top_command(Commands& commands) { add<TopCommand>(commands); }

}  // namespace dkv::cli
