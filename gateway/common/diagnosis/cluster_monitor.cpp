#include "gateway/common/diagnosis/cluster_monitor.hpp"

#include <ctime>
#include <thread>
#include <utility>

#include "gateway/common/diagnosis/findings/restore_findings.hpp"
#include "gateway/common/diagnosis/findings/security_findings.hpp"
#include "gateway/common/diagnosis/findings/slow_findings.hpp"
#include "gateway/common/diagnosis/measures/port_probe.hpp"
#include "gateway/common/diagnosis/report.hpp"
#include "gateway/common/diagnosis/traffic.hpp"
#include "gateway/common/json/json.hpp"
#include "topology/access/access_control.hpp"

namespace dkv {

namespace {

/// A little less than the dashboard's polling interval, so that each of its polls gets a new report.
constexpr std::chrono::milliseconds kReportFreshFor{900};
/// Used only while a refresh is running.
constexpr std::chrono::seconds kReportUsableFor{5};
/// A node that takes longer counts as unreachable.
constexpr std::chrono::seconds kReportNodeTimeout{1};
/// Each waiting caller holds an HTTP worker.
constexpr std::size_t kMaxReportWaiters = 8;
/// Reports include samples for this long after GET /v1/top, and slow requests after GET /v1/slow.
constexpr std::chrono::seconds kSamplesWantedFor{5};
/// One report may be cached, the next starts the sampling, and the third has samples.
constexpr int kMaxTopRounds = 3;
constexpr std::chrono::milliseconds kLeastSampledTime{500};

std::uint64_t report_clock_ms() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
}

}  // namespace

ClusterMonitor::ClusterMonitor(ClientOptions client, std::string node,
                               std::shared_ptr<const AccessControl> access)
    : options_(std::move(client)), node_(std::move(node)), access_(std::move(access)) {
  options_.deadline = kReportNodeTimeout;
}

ClusterMonitor::~ClusterMonitor() = default;

void ClusterMonitor::observe(const TopologyPtr& topology) { failovers_.observe(topology, report_clock_ms()); }

Result<ClusterReport> ClusterMonitor::report() {
  std::unique_lock lock(mutex_);
  return recent_report(lock);
}

Result<ClusterReport> ClusterMonitor::recent_report(std::unique_lock<std::mutex>& lock) {
  const auto age = std::chrono::steady_clock::now() - reported_at_;
  if (reports_ > 0 && (age < kReportFreshFor || (is_refreshing_ && age < kReportUsableFor))) return report_;
  return next_report(lock);
}

Result<ClusterReport> ClusterMonitor::next_report(std::unique_lock<std::mutex>& lock) {
  if (!is_refreshing_) {
    is_refreshing_ = true;
    const bool with_requests = std::chrono::steady_clock::now() < requests_until_;
    lock.unlock();
    try {
      publish(query(with_requests));
    } catch (const std::exception&) {  // out of memory or descriptors
      publish(Error{Errc::unavailable, "cannot query the cluster; retry later"});
    }
    lock.lock();
    return report_;
  }
  if (waiting_ >= kMaxReportWaiters)
    return Error{Errc::overloaded, "the cluster report is being prepared; retry in a second"};
  ++waiting_;
  published_.wait(lock, [this, seen = reports_] { return reports_ != seen; });
  --waiting_;
  return report_;
}

Result<std::string> ClusterMonitor::slow_requests(bool with_keys) {
  std::unique_lock lock(mutex_);
  do {  // again if the report was begun before the requests were wanted
    requests_until_ = std::chrono::steady_clock::now() + kSamplesWantedFor;
    if (auto refreshed = slowness_ || !report_ ? recent_report(lock) : next_report(lock); !refreshed)
      return refreshed.error();
  } while (!slowness_);
  const auto nodes = slowness_;
  lock.unlock();
  return http::json_text(slow_json(*nodes, with_keys));
}

Result<std::string> ClusterMonitor::top(std::size_t limit, bool with_keys) {
  std::unique_lock lock(mutex_);
  for (int round = 1;; ++round) {
    samples_until_ = std::chrono::steady_clock::now() + kSamplesWantedFor;
    if (auto refreshed = recent_report(lock); !refreshed) return refreshed.error();
    if (traffic_ && (round == kMaxTopRounds || sampled_time(*traffic_) >= kLeastSampledTime)) break;
    if (round == kMaxTopRounds || waiting_ >= kMaxReportWaiters)
      return Error{Errc::overloaded, "the nodes are starting to sample; retry in a second"};
    ++waiting_;
    lock.unlock();
    std::this_thread::sleep_for(kReportFreshFor);
    lock.lock();
    --waiting_;
  }
  const auto nodes = traffic_;
  lock.unlock();
  return http::json_text(top_json(*nodes, limit, with_keys));
}

std::shared_ptr<const std::vector<NodeTraffic>> ClusterMonitor::refresh_traffic(const ClusterView& view) {
  std::unique_lock lock(mutex_);
  const bool samples = std::chrono::steady_clock::now() < samples_until_;
  lock.unlock();
  auto nodes = std::make_shared<const std::vector<NodeTraffic>>(ask_for_traffic(*client_, view, samples));
  lock.lock();
  traffic_ = samples ? nodes : nullptr;
  return nodes;
}

void ClusterMonitor::publish(Result<ClusterReport> report) {
  const std::lock_guard lock(mutex_);
  report_ = std::move(report);
  reported_at_ = std::chrono::steady_clock::now();
  ++reports_;
  is_refreshing_ = false;
  published_.notify_all();
}

Result<ClusterReport> ClusterMonitor::query(bool with_requests) {
  if (!client_) client_ = std::make_unique<Observer>(options_);
  // Nothing else updates this client's topology. If the node is slow, the one it has will do.
  static_cast<void>(client_->topology_of(options_.seeds.front()));
  auto view = look_at_cluster(*client_, StatusDetail::usage);
  if (!view) return Error{Errc::unavailable, "cannot query the cluster: " + view.error().message};
  probe_silent_nodes(*view);
  Diagnosis diagnosis = diagnose(*view, report_clock_ms());
  const SecurityFindings security = inspect_security(*view, access_ ? access_->credentials()->ca_pem : "",
                                                     CaOwner::node, std::time(nullptr));
  diagnosis.add_all(security.findings);
  add_unfinished_restore(*client_, *view, diagnosis);
  auto slowness = std::make_shared<const ClusterSlowness>(ask_for_slowness(*client_, *view, with_requests));
  add_slow_findings(*view, *slowness, diagnosis);
  {
    const std::lock_guard lock(mutex_);
    slowness_ = with_requests ? std::move(slowness) : nullptr;
  }
  const auto traffic = refresh_traffic(*view);
  add_lost_packets(*client_, *view, diagnosis);
  auto json = report_json(*view, diagnosis);
  for (std::size_t i = 0; i < traffic->size(); ++i) {
    const Result<TopReport>& top = (*traffic)[i].report;
    if (!top) continue;
    json["nodes"][i]["resources"] = {{"cpu_ms", top->resources.cpu_ms},
                                     {"disk_bytes", top->resources.disk_bytes},
                                     {"disk_free_bytes", top->resources.disk_free_bytes}};
  }
  json["seen_by"] = node_;
  json["time_ms"] = report_clock_ms();
  auto& failovers = json["failovers"] = nlohmann::ordered_json::array();
  for (const FailoverLog::Entry& entry : failovers_.entries()) {
    failovers.push_back({{"time_ms", entry.time_ms},
                         {"shard", entry.shard},
                         {"from", entry.from},
                         {"to", entry.to},
                         {"epoch", entry.epoch}});
  }
  ClusterReport result{http::json_text(json)};
  for (const Answer& answer : view->answers)
    result.nodes.push_back(
        {answer.node->name, answer.status.has_value(), answer.status && answer.status->isolated});
  return result;
}

}  // namespace dkv
