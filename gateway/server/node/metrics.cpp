#include "gateway/server/node/metrics.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "actors/runtime/copy_latency.hpp"
#include "actors/runtime/node_usage.hpp"
#include "actors/runtime/request_thread.hpp"
#include "gateway/common/diagnosis/findings/heal_findings.hpp"
#include "gateway/common/diagnosis/measures/tolerance.hpp"
#include "gateway/server/http/protocol/target.hpp"
#include "gateway/server/node/threads/thread_advisor.hpp"
#include "gateway/text/escaping.hpp"
#include "gateway/text/metrics_text.hpp"
#include "messages/compat.hpp"

namespace dkv {

namespace {

std::string text_of(double value) {
  std::array<char, 64> text{};
  return {text.data(),
          std::to_chars(text.data(), text.data() + text.size(), value, std::chars_format::fixed).ptr};
}

/// On disk: LMDB's file is sparse.
std::uint64_t bytes_in(const std::string& folder) {
  std::uint64_t bytes = 0;
  std::error_code error;
  for (const auto& file : std::filesystem::directory_iterator(folder, error)) {
    struct stat one {};
    if (::stat(file.path().c_str(), &one) == 0) bytes += static_cast<std::uint64_t>(one.st_blocks) * 512;
  }
  return bytes;
}

double in_seconds(Duration time) { return std::chrono::duration<double>(time).count(); }

class Page {
 public:
  /// Its samples follow.
  void family(std::string name, const char* type, const char* help) {
    name_ = std::move(name);
    text_ += metric_header(name_, type, help);
  }
  /// `labels`: "a=\"b\",c=\"d\"", or none.
  void sample(const std::string& labels, std::uint64_t value) { line("", labels, std::to_string(value)); }
  void sample(const std::string& labels, double value) { line("", labels, text_of(value)); }
  /// With labels.
  void sample(const std::string& labels, const Times& times) {
    std::uint64_t count = 0;
    for (std::size_t i = 0; i <= Times::kBounds.size(); ++i) {
      count += times.bucket(i).value();
      const std::string bound =
          i < Times::kBounds.size() ? text_of(in_seconds(Times::kBounds[i])) : std::string("+Inf");
      std::string all = labels;
      all.append(",le=\"").append(bound).append("\"");
      line("_bucket", all, std::to_string(count));
    }
    line("_sum", labels, text_of(static_cast<double>(times.sum_us().value()) / 1e6));
    line("_count", labels, std::to_string(count));
  }
  std::string take() { return std::move(text_); }

 private:
  void line(const char* suffix, const std::string& labels, const std::string& value) {
    text_ += name_ + suffix + (labels.empty() ? " " : "{" + labels + "} ") + value + '\n';
  }

  std::string text_;
  std::string name_;
};

/// Calls `show(labels, measures)` for all kinds of requests that there have been.
template <class Show>
void for_requests(const ThreadMeasures& measures, const Show& show) {
  const std::pair<const char*, const std::array<RequestMeasures, kAskedKinds>*> doors[] = {
      {"http", &measures.http}, {"rpc", &measures.rpc}};
  for (const auto& [door, all] : doors) {
    for (std::size_t kind = 0; kind < kAskedKinds; ++kind) {
      const RequestMeasures& one = (*all)[kind];
      const bool any = std::any_of(one.outcomes.begin(), one.outcomes.end(),
                                   [](const Tally& outcome) { return outcome.value() > 0; });
      if (any)
        show(std::string("door=\"") + door + "\",operation=\"" +
                 std::string(label_of(static_cast<Asked>(kind))) + '"',
             one);
    }
  }
}

void add_requests(const ThreadMeasures& measures, Page& page) {
  page.family("distrikv_operations_total", "counter",
              "Completed operations by API (door), operation and outcome.");
  for_requests(measures, [&](const std::string& labels, const RequestMeasures& one) {
    for (std::size_t code = 0; code < kOutcomes; ++code) {
      const std::uint64_t count = one.outcomes[code].value();
      if (count == 0) continue;
      std::string all = labels;
      all.append(",outcome=\"").append(name_of(static_cast<Errc>(code))).append("\"");
      page.sample(all, count);
    }
  });
  page.family("distrikv_request_duration_seconds", "histogram",
              "Time from receiving a request to sending its reply.");
  for_requests(measures,
               [&](const std::string& labels, const RequestMeasures& one) { page.sample(labels, one.took); });
}

std::string shard_label(const std::string& shard) { return escaped_label("shard", shard); }

void add_measures(const Measures& measures, Page& page) {
  const auto shards = measures.shards();
  const auto family = [&](const char* name, const char* type, const char* help, auto member) {
    page.family(name, type, help);
    for (const auto& [shard, one] : shards) {
      if constexpr (std::is_same_v<decltype(member), Times ShardMeasures::*>) {
        page.sample(shard_label(shard), (*one).*member);
      } else {
        page.sample(shard_label(shard), ((*one).*member).value());
      }
    }
  };
  family("distrikv_log_write_duration_seconds", "histogram",
         "Time until a write batch is durable on the primary.", &ShardMeasures::on_disk);
  family("distrikv_commit_duration_seconds", "histogram",
         "Time until a write batch is durable on the primary and all in-sync replicas.",
         &ShardMeasures::committed);
  family("distrikv_led_total", "counter", "Times this node became the shard's primary.", &ShardMeasures::led);
  family("distrikv_transaction_commits_total", "counter",
         "Transactions across shards that committed with this shard as their home.",
         &ShardMeasures::transaction_commits);
  family("distrikv_transaction_restarts_total", "counter",
         "Attempts of such transactions that a conflict or a change of the cluster ended.",
         &ShardMeasures::transaction_restarts);
  family("distrikv_waiting_requests", "gauge", "Requests that wait on the primary for a key to change.",
         &ShardMeasures::waiting_requests);
  family("distrikv_leases", "gauge", "Leases of clients that the shard stores.", &ShardMeasures::leases);
  family("distrikv_lease_keys", "gauge", "Keys of the shard that are attached to a lease.",
         &ShardMeasures::attached_keys);
  family("distrikv_lease_bytes", "gauge", "Memory of the shard's leases and attached keys.",
         &ShardMeasures::lease_bytes);
  family("distrikv_lease_limit_bytes", "gauge",
         "Limit of that memory. 0 until this copy has been the primary.", &ShardMeasures::max_lease_bytes);
  family("distrikv_leases_expired_total", "counter", "Leases that ended because nobody renewed them.",
         &ShardMeasures::leases_expired);
  family("distrikv_memtable_bytes", "gauge", "Size of the records in memory that await a checkpoint.",
         &ShardMeasures::memory_bytes);
  family("distrikv_disk_waits_total", "counter", "Times a read waited for pages from the disk.",
         &ShardMeasures::disk_waits);
  family("distrikv_checkpoints_total", "counter", "Checkpoints written.", &ShardMeasures::checkpoints);
  family("distrikv_checkpoint_failures_total", "counter", "Checkpoints that failed.",
         &ShardMeasures::checkpoints_failed);
  family("distrikv_store_live_bytes", "gauge", "Estimated size of the store's file after a compaction.",
         &ShardMeasures::live_bytes);
  family("distrikv_store_compression_saved_bytes", "gauge",
         "How much larger the live bytes would be without compression.",
         &ShardMeasures::compression_saved_bytes);
  family("distrikv_store_allocated_bytes", "gauge", "Size of the store's file, including unused space.",
         &ShardMeasures::allocated_bytes);
  family("distrikv_compacting", "gauge", "1 while the store is being compacted.", &ShardMeasures::compacting);
  family("distrikv_compactions_total", "counter", "Compactions completed.", &ShardMeasures::compactions);
  family("distrikv_compaction_failures_total", "counter", "Compactions that failed or lacked room.",
         &ShardMeasures::compactions_failed);
  family("distrikv_scrub_bytes_total", "counter", "Bytes that scrubs have checked.",
         &ShardMeasures::scrub_bytes);
  page.family("distrikv_backup_age_seconds", "gauge",
              "Time since the shard's last restore point that this copy knows of.");
  const double now = in_seconds(std::chrono::system_clock::now().time_since_epoch());
  for (const auto& [shard, one] : shards) {
    if (const std::uint64_t at_ms = one->backed_up_ms.value(); at_ms != 0)
      page.sample(shard_label(shard), std::max(0.0, now - static_cast<double>(at_ms) / 1e3));
  }
}

void add_slowness(const Measures& measures, const NodeLevels& levels, Page& page) {
  const auto shards = measures.shards();
  const auto family = [&](const char* name, const char* help, bool of_replicas) {
    page.family(name, "histogram", help);
    for (const auto& [shard, one] : shards) {
      for (const auto& [replica, latency] : one->latencies()) {
        if (replica.empty() == of_replicas) continue;
        page.sample(shard_label(shard) + (of_replicas ? ",replica=\"" + replica + '"' : ""),
                    latency->times());
      }
    }
  };
  family("distrikv_log_sync_duration_seconds", "Time of each sync of the log, on primaries and replicas.",
         false);
  family("distrikv_replica_wait_duration_seconds",
         "Time that the primary waits for an in-sync replica after its own sync.", true);
  page.family("distrikv_shard_operations_total", "counter",
              "Operations that this copy of the shard has run.");
  for (const auto& [shard, one] : shards) {
    page.sample(shard_label(shard) + ",kind=\"read\"", one->reads.value());
    page.sample(shard_label(shard) + ",kind=\"write\"", one->writes.value());
  }
  page.family("distrikv_slow_requests_total", "counter", "Requests that took --slow-request or longer.");
  page.sample("", levels.slow_requests);
  page.family("distrikv_large_requests_total", "counter", "Requests or replies of --large-request or more.");
  page.sample("", levels.large_requests);
}

void add_members(const NodeStatus& status, Page& page) {
  const auto family = [&](const char* name, const char* help, const auto& value_of) {
    page.family(name, "gauge", help);
    for (const MemberStatus& member : status.members)
      page.sample(shard_label(member.shard_name), std::uint64_t{value_of(member)});
  };
  family("distrikv_copy_ready", "1 if the shard is ready on this node.",
         [](const auto& one) { return one.ready ? 1U : 0U; });
  family("distrikv_copy_read_only", "1 if this primary refuses new data, usually because a disk is full.",
         [](const auto& one) { return compat::state_of(one) == compat::State::read_only ? 1U : 0U; });
  family("distrikv_copy_primary", "1 if this node is the shard's primary.",
         [](const auto& one) { return one.primary ? 1U : 0U; });
  family("distrikv_copy_leased", "1 if this node is the primary and may acknowledge writes.",
         [](const auto& one) { return one.leased ? 1U : 0U; });
  family("distrikv_below_min_in_sync", "1 if this node is the primary and refuses writes for lack of copies.",
         [](const auto& one) { return compat::lacks_copies(one) ? 1U : 0U; });
  family("distrikv_copy_epoch", "The shard's epoch. It increases with each new primary.",
         [](const auto& one) { return one.epoch.value; });
  family("distrikv_copy_head", "Sequence number of the last event in the local log.",
         [](const auto& one) { return one.head.value; });
  family("distrikv_copy_committed", "Sequence number of the last event known to be committed.",
         [](const auto& one) { return one.commit.value; });
  family("distrikv_keys", "Estimated number of keys in this copy of the shard.",
         [](const auto& one) { return one.usage.keys; });
  family("distrikv_copy_lag", "Replication lag in events.",
         [](const auto& one) { return compat::replication_lag(one); });
  page.family(
      "distrikv_locked_keys", "gauge",
      "Keys that transactions have kept locked for 2 s or more, by the shard that they wait for (home).");
  for (const MemberStatus& member : status.members) {
    for (const LockedKeys& locked : member.transactions.locked)
      page.sample(shard_label(member.shard_name) + ",home=\"" + locked.home + '"', locked.keys);
  }
}

void add_disk_health(const NodeStatus& status, Page& page) {
  page.family("distrikv_copy_damaged", "gauge",
              "1 if the shard's files on this node are known to be damaged.");
  for (const MemberStatus& member : status.members)
    page.sample(shard_label(member.shard_name), std::uint64_t{!member.damage.empty()});
  page.family("distrikv_last_scrub_timestamp_seconds", "gauge",
              "When the last complete scrub ended, in seconds since the Unix epoch. 0 if there was none.");
  for (const MemberStatus& member : status.members) {
    if (!member.is_volatile) page.sample(shard_label(member.shard_name), member.scrubbed_ms / 1000);
  }
  if (!status.disk) return;
  page.family("distrikv_scrub_interval_seconds", "gauge",
              "Time between background scrubs. 0 if they are off.");
  page.sample("", static_cast<double>(status.disk->scrub_interval_ms) / 1e3);
  page.family("distrikv_recent_repairs", "gauge",
              "Replicas that were rebuilt after damage in the last week.");
  page.sample("", status.disk->recent_repairs);
  page.family("distrikv_disk_failing", "gauge",
              "1 if damage has recurred so often that the disk should be replaced.");
  page.sample("", std::uint64_t{status.disk->is_failing});
}

/// Only a shard's primary reports these.
void add_replication(const NodeStatus& status, Page& page) {
  const auto family = [&](const char* name, const char* help, const auto& counts) {
    page.family(name, "gauge", help);
    for (const MemberStatus& member : status.members) {
      const auto count = std::count_if(member.replicas.begin(), member.replicas.end(), counts);
      if (member.primary) page.sample(shard_label(member.shard_name), static_cast<std::uint64_t>(count));
    }
  };
  family("distrikv_replicas", "Number of replicas, reported by the primary.",
         [](const ReplicaStatus&) { return true; });
  family("distrikv_replicas_in_sync",
         "Number of in-sync replicas, reported by the primary. Failover needs at least one.",
         [](const ReplicaStatus& one) { return one.in_sync; });
}

void add_redundancy(const NodeStatus& status, const TopologyPtr& topology, Page& page) {
  if (!topology) return;
  const auto family = [&](const char* name, const char* help, const auto& value_of) {
    page.family(name, "gauge", help);
    for (const MemberStatus& member : status.members) {
      const ShardInfo* shard = topology->find_shard(member.shard);
      if (member.primary && shard != nullptr)
        page.sample(shard_label(member.shard_name), static_cast<std::uint64_t>(value_of(*shard, member)));
    }
  };
  family("distrikv_tolerated_failures",
         "How many more nodes the shard can lose and still accept writes, reported by the primary.",
         [&](const ShardInfo&, const MemberStatus& primary) {
           return tolerance_of(*topology, status, primary).writes;
         });
  family("distrikv_stand_ins", "Replicas that take the place of another copy, reported by the primary.",
         [](const ShardInfo& shard, const MemberStatus&) { return shard.stand_ins.size(); });
  family("distrikv_healing_blocked",
         "1 if the shard lacks a copy and cannot heal, or healing is off or paused.",
         [&](const ShardInfo& shard, const MemberStatus&) {
           return status.healing && cannot_heal(status.healing->tasks, shard.name);
         });
  page.family("distrikv_node_sick", "gauge", "1 for each node that this one finds sick, itself included.");
  if (!status.health) return;
  for (const NodeInfo& node : topology->nodes) {
    const bool is_sick = std::ranges::count(status.health->verdicts, node.id, &NodeVerdict::node) != 0;
    if (is_sick || node.name == status.node)
      page.sample("suspect=\"" + node.name + '"', std::uint64_t{is_sick});
  }
}

/// Also those without a copy here, so that a shard whose copies are all down does not vanish from the
/// metrics.
void add_shard_names(const TopologyPtr& topology, Page& page) {
  page.family("distrikv_shard_info", "gauge", "1 for each shard of the cluster, as far as this node knows.");
  if (!topology) return;
  for (const ShardInfo& shard : topology->shards) page.sample(shard_label(shard.name), std::uint64_t{1});
}

void add_healing(const NodeStatus& status, Page& page) {
  page.family("distrikv_healing_steps_total", "counter",
              "Changes that this node has made to heal the cluster.");
  if (!status.healing) return;
  page.sample(R"(step="stand_in_added")", status.healing->stand_ins_added);
  page.sample(R"(step="stand_in_removed")", status.healing->stand_ins_removed);
  page.sample(R"(step="seat_moved")", status.healing->seats_moved);
  page.sample(R"(step="primary_moved")", status.healing->primaries_moved);
}

/// Percent-encoding gives different prefixes different labels, which are valid whatever their bytes.
void add_quotas(const NodeStatus& status, Page& page) {
  const auto family = [&](const char* name, const char* type, const char* help, const auto& value_of) {
    page.family(name, type, help);
    for (const QuotaStatus& quota : status.quotas) {
      page.sample("prefix=\"" + http::percent_encode_path(quota.prefix) + '"',
                  std::uint64_t{std::invoke(value_of, quota)});
    }
  };
  family("distrikv_quota_limit_bytes", "gauge", "The quota's size.", &QuotaStatus::max_bytes);
  family("distrikv_quota_used_bytes", "gauge", "Keys and values under the quota, in the whole cluster.",
         &QuotaStatus::bytes);
  family("distrikv_quota_evictable_bytes", "gauge", "The part of that which the quota may evict.",
         [](const QuotaStatus& quota) { return quota.evicts ? quota.evictable_bytes : 0; });
  family("distrikv_quota_keys", "gauge", "Keys under the quota, in the whole cluster.", &QuotaStatus::keys);
  family("distrikv_quota_counted", "gauge", "1 if these figures have a recent count of every shard.",
         [](const QuotaStatus& quota) { return quota.is_counted && quota.is_fresh; });
  family("distrikv_quota_refused_writes_total", "counter", "Writes that this node refused for the quota.",
         &QuotaStatus::refused_writes);
  family("distrikv_quota_evicted_keys_total", "counter", "Keys that this node evicted for the quota.",
         &QuotaStatus::evicted_keys);
}

void add_node(const NodeStatus& status, const NodeLevels& levels, Page& page) {
  const auto one = [&](const char* name, const char* type, const char* help, auto value) {
    page.family(name, type, help);
    page.sample("", value);
  };
  page.family("distrikv_build_info", "gauge", "The program's version.");
  page.sample("version=\"" + status.version + '"', std::uint64_t{1});
  one("distrikv_ready", "gauge", "1 if every shard on this node is ready, apart from new copies.",
      std::uint64_t{status.ready});
  one("distrikv_isolated", "gauge", "1 if this node cannot reach a majority of the keepers.",
      std::uint64_t{status.isolated});
  const auto reached = std::count_if(status.keepers.begin(), status.keepers.end(),
                                     [](const KeeperStatus& keeper) { return keeper.reached; });
  one("distrikv_keepers", "gauge", "Number of keepers.", std::uint64_t{status.keepers.size()});
  one("distrikv_keepers_reached", "gauge", "Keepers reachable from this node. Failover needs a majority.",
      static_cast<std::uint64_t>(reached));
  one("distrikv_topology_version", "gauge", "Latest topology version known to this node.",
      status.topology_version);
  one("distrikv_http_connections", "gauge", "Open HTTP connections.", levels.http_connections);
  one("distrikv_http_streams", "gauge", "Open HTTP watch streams.", levels.http_streams);
  one("distrikv_call_streams", "gauge", "Open connections to /v1/stream.", levels.call_streams);
  one("distrikv_http_waiting_requests", "gauge", "Open HTTP requests with the parameter wait.",
      levels.http_waits);
  page.family("distrikv_queue_claims_total", "counter",
              "Claims of jobs for this node's takers. A claim is lost if another node was faster.");
  page.sample("outcome=\"won\"", levels.queue_claims_won);
  page.sample("outcome=\"lost\"", levels.queue_claims_lost);
  one("distrikv_queue_scans_total", "counter", "Pages of job queues read for this node's takers.",
      levels.queue_scans);
  one("distrikv_queue_jobs_set_aside_total", "counter",
      "Jobs that this node has set aside after their last try.", levels.queue_jobs_set_aside);
  one("distrikv_open_ports", "gauge", "Ports that serve callers without credentials.",
      std::uint64_t{levels.security.open_ports.size()});
  page.family("distrikv_certificate_expiry_timestamp_seconds", "gauge",
              "When the HTTPS certificate or its CA expires, in seconds since the Unix epoch.");
  if (const std::int64_t expires = levels.security.certificate_expires; expires > 0)
    page.sample("", static_cast<std::uint64_t>(expires));
  page.family("distrikv_certificate_renewal_timestamp_seconds", "gauge",
              "When the renewal of that certificate or CA is overdue, in seconds since the Unix epoch.");
  if (const auto& trust = levels.security.trust; trust && trust->renewal_due > 0)
    page.sample("", static_cast<std::uint64_t>(trust->renewal_due));
  page.family("distrikv_token_expiry_timestamp_seconds", "gauge",
              "When a user's token expires, in seconds since the Unix epoch. Absent if it never does.");
  for (const User& user : levels.users) {
    if (user.expires_at_s != 0) page.sample("user=\"" + user.name + '"', user.expires_at_s);
  }
  one("distrikv_access_refusals_total", "counter",
      "Connections and requests that were refused for their credentials or rights.", levels.access_refusals);
  one("distrikv_dropped_log_lines_total", "counter",
      "Log lines that were dropped because standard error was blocked or could not be written.",
      levels.dropped_log_lines);
  // A file system that reports no size must not look full.
  page.family("distrikv_disk_free_bytes", "gauge", "Free space on the data folder's file system.");
  if (levels.disk_bytes > 0) page.sample("", levels.disk_free_bytes);
  one("distrikv_disk_bytes", "gauge", "Size of the data folder's file system.", levels.disk_bytes);
  one("process_resident_memory_bytes", "gauge", "Resident memory size in bytes.", levels.resident_bytes);
  one("process_cpu_seconds_total", "counter", "User and system CPU time in seconds.",
      levels.processor_seconds);
  one("process_start_time_seconds", "gauge", "Process start time in seconds since the Unix epoch.",
      levels.start_time);
}

void add_condition_counts(const NodeLevels& levels, Page& page) {
  page.family("distrikv_condition", "gauge",
              "For how many shards, files or budgets this node has logged a finding that has not ended.");
  for (const FindingKind& kind : finding_kinds()) {
    if (!kind.delay) continue;
    const auto count = levels.conditions.find(kind.code);
    page.sample(escaped_label("code", std::string(kind.name)),
                count == levels.conditions.end() ? std::uint64_t{0} : count->second);
  }
}

void add_folders(const NodeLevels& levels, Page& page) {
  page.family("distrikv_log_bytes", "gauge", "The log's size on disk.");
  for (const auto& folder : levels.folders) page.sample(shard_label(folder.shard), folder.log_bytes);
  page.family("distrikv_store_bytes", "gauge", "The store's size on disk.");
  for (const auto& folder : levels.folders) page.sample(shard_label(folder.shard), folder.store_bytes);
}

void add_memory(const Measures& measures, const NodeLevels& levels, Page& page) {
  page.family("distrikv_memory_budget_bytes", "gauge", "The node's memory budget (--memory).");
  page.sample("", measures.memory_budget.value());
  page.family("distrikv_memory_used_bytes", "gauge", "Resident memory apart from the page cache.");
  page.sample("", levels.memory_used_bytes);
}

void add_budgets(const std::vector<BudgetLevel>& budgets, Page& page) {
  const auto label = [](const BudgetLevel& one) { return escaped_label("budget", std::string(one.name)); };
  const auto family = [&](const char* name, const char* type, const char* help, auto member) {
    page.family(name, type, help);
    for (const BudgetLevel& one : budgets) page.sample(label(one), one.*member);
  };
  family("distrikv_budget_limit", "gauge", "A share of --memory in bytes, or a limit on a count.",
         &BudgetLevel::limit);
  family("distrikv_budget_used", "gauge", "The part of a budget that is in use.", &BudgetLevel::used);
  family("distrikv_budget_waiting_requests", "gauge", "Requests that wait for a budget.",
         &BudgetLevel::waiting);
  family("distrikv_budget_refusals_total", "counter",
         "Attempts that were refused or ended for a full budget.", &BudgetLevel::refusals);
  page.family("distrikv_budget_largest_holding", "gauge",
              "What the largest holder has of a budget that is short.");
  for (const BudgetLevel& one : budgets) {
    if (!one.holder.empty()) page.sample(label(one) + ',' + escaped_label("holder", one.holder), one.held);
  }
}

void add_turns(const ThreadMeasures& measures, Page& page) {
  page.family("distrikv_longest_turn_cpu_seconds", "gauge",
              "The most CPU time that a request thread has used between two polls of its sockets.");
  page.sample("", static_cast<double>(measures.longest_turn_us.value()) / 1e6);
  page.family("distrikv_queued_requests", "gauge", "Requests that wait for their turn on a request thread.");
  page.sample("", measures.queued_calls.value());
  page.family("distrikv_abandoned_requests_total", "counter",
              "Requests that were dropped there, because their clients had gone.");
  page.sample("", measures.dropped_calls.value());
}

void add_threads(const std::vector<ThreadStatus>& threads, Page& page) {
  const auto family = [&](const char* name, const char* type, const char* help, const auto& value_of) {
    page.family(name, type, help);
    for (std::size_t i = 0; i < threads.size(); ++i)
      page.sample("thread=\"" + request_thread_name(i) + '"', std::invoke(value_of, threads[i]));
  };
  family("distrikv_thread_cpu_seconds_total", "counter", "CPU time of the request thread.",
         [](const ThreadStatus& thread) { return static_cast<double>(thread.cpu_ms) / 1e3; });
  family("distrikv_thread_busy_seconds_total", "counter",
         "Time in which the thread had work. At a rate of 1, it is full.",
         [](const ThreadStatus& thread) { return static_cast<double>(thread.busy_ms) / 1e3; });
  family("distrikv_thread_requests_total", "counter",
         "Requests on the thread's connections, except those about the node.", &ThreadStatus::requests);
  family("distrikv_thread_queued_requests", "gauge", "Requests that wait for their turn on the thread.",
         &ThreadStatus::queued_calls);
  family("distrikv_thread_shards", "gauge", "Copies of shards that run on the thread.",
         &ThreadStatus::shards);
  family("distrikv_thread_primaries", "gauge", "Those of them that are primaries.", &ThreadStatus::primaries);
}

}  // namespace

NodeResources resources_of(const DataFolder& data) {
  NodeResources resources;
  struct statvfs disk {};
  if (::statvfs(data.path().c_str(), &disk) == 0) {
    resources.disk_free_bytes = std::uint64_t{disk.f_bavail} * disk.f_frsize;
    resources.disk_bytes = std::uint64_t{disk.f_blocks} * disk.f_frsize;
  }
  rusage used{};
  ::getrusage(RUSAGE_SELF, &used);
  const auto duration = [](const timeval& time) {
    return std::chrono::seconds(time.tv_sec) + std::chrono::microseconds(time.tv_usec);
  };
  resources.cpu_ms = in_ms(duration(used.ru_utime) + duration(used.ru_stime));
  return resources;
}

NodeLevels levels_of(const DataFolder& data) {
  NodeLevels levels;
  if (const auto shards = data.shard_names()) {
    for (const std::string& shard : *shards) {
      const DataFolder::ShardFolder folder = data.shard_paths(shard);
      levels.folders.push_back({shard, bytes_in(folder.log), bytes_in(folder.store)});
    }
  }
  const NodeResources resources = resources_of(data);
  levels.disk_free_bytes = resources.disk_free_bytes;
  levels.disk_bytes = resources.disk_bytes;
  levels.processor_seconds = static_cast<double>(resources.cpu_ms) / 1e3;
  std::uint64_t pages = 0;
  std::ifstream("/proc/self/statm") >> pages >> pages;
  levels.resident_bytes = pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  levels.memory_used_bytes = memory_in_use();
  return levels;
}

std::string metrics_page(const NodeStatus& status, const Measures& measures, const NodeLevels& levels) {
  Page page;
  add_node(status, levels, page);
  add_condition_counts(levels, page);
  add_memory(measures, levels, page);
  add_budgets(levels.budgets, page);
  const auto total = measures.total();
  add_turns(*total, page);
  add_threads(thread_statuses(measures, status), page);
  add_shard_names(levels.topology, page);
  add_members(status, page);
  add_replication(status, page);
  add_redundancy(status, levels.topology, page);
  add_healing(status, page);
  add_disk_health(status, page);
  add_quotas(status, page);
  add_measures(measures, page);
  add_slowness(measures, levels, page);
  add_folders(levels, page);
  add_requests(*total, page);
  return page.take();
}

}  // namespace dkv
