// `distrikv slow`: prints the slow and large requests that the nodes have recorded.
#include <algorithm>
#include <cstdio>

#include "gateway/cli/cluster/finding_view.hpp"
#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/common/diagnosis/findings/damage_findings.hpp"
#include "gateway/common/diagnosis/findings/slow_findings.hpp"
#include "messages/text/size_text.hpp"

namespace dkv::cli {

namespace {

Cell text_cell(const std::string& text) { return {printable_field(text)}; }

std::vector<Cell> slow_row(const std::string& node, const SlowRequest& request, std::uint64_t now_ms) {
  const std::string count = request.operations > 1 ? " x" + std::to_string(request.operations) : "";
  const auto size_cell = [&](std::uint64_t bytes, std::uint64_t other) {
    return Cell{format_size(bytes), request.is_large && bytes >= other ? Tone::warning : Tone::plain};
  };
  return {{format_age(now_ms - std::min(now_ms, request.time_ms))},
          text_cell(node),
          text_cell(request.shard),
          text_cell(request.api + " " + request.operation + count),
          text_cell(request.outcome),
          text_cell(request.user),
          text_cell(request.client),
          size_cell(request.request_bytes, request.reply_bytes),
          size_cell(request.reply_bytes, request.request_bytes),
          {format_milliseconds(request.duration_us()), request.is_slow ? Tone::warning : Tone::plain},
          text_cell(request.is_slow ? describe_stages(request) : ""),
          text_cell(request.key)};
}

void print_slow_requests(const ClusterView& view, const ClusterSlowness& nodes,
                         const GlobalOptions& options) {
  const auto requests = recorded_requests(nodes);
  Table table({"AGE", "NODE", "SHARD", "OPERATION", "OUTCOME", "USER", "CLIENT", "REQUEST", "REPLY", "TOOK",
               "WHERE", "KEY"});
  const auto now_ms = unix_time_ms();
  for (auto at = requests.rbegin(); at != requests.rend(); ++at)
    table.add(slow_row(*at->node, *at->request, now_ms));
  requests.empty() ? print_escaped("No slow or large requests were recorded.") : table.print();
  for (const auto& [node, report] : nodes) {
    if (!report) continue;
    if (report->threshold_ms == 0) print_escaped("Node " + node + " runs with --slow-request 0.");
    if (report->omitted != 0) {
      print_escaped("Node " + node + " has omitted " + std::to_string(report->omitted) +
                    " more since it started, because of the rate limit.");
    }
  }
  Diagnosis diagnosis;
  add_slow_findings(view, nodes, diagnosis);
  print_findings(diagnosis, options);
}

class SlowCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "slow",
            .summary = "Show recent slow and large requests, and where their time went",
            .details =
                "Each node keeps its latest requests above --slow-request or --large-request in memory. With "
                "credentials, it needs the role monitor, and only an admin sees keys.",
            .examples =
                "distrikv slow\n"
                "distrikv slow --json\n",
            .exit_codes = "0 every node has reported, 2 usage error or access denied, 3 a node has not"};
  }

  Result<int> run(const GlobalOptions& options) override {
    auto made = client_options(options);
    if (!made) return made.error();
    Observer client(*made);
    const auto view = look_at_cluster(client);
    if (!view) return view.error();
    const ClusterSlowness nodes = ask_for_slowness(client, *view, true);
    options.json ? print(slow_json(nodes, true)) : print_slow_requests(*view, nodes, options);
    int code = kOk;
    for (const auto& [node, report] : nodes) {
      if (report) continue;
      warn("the requests of node " + node + " are missing: " + report.error().message);
      code = kUnavailable;
    }
    return code;
  }
};

}  // namespace

void add_slow_command(Commands& commands) { add<SlowCommand>(commands); }

}  // namespace dkv::cli
