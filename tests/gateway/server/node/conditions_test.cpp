#include <algorithm>
#include <fstream>
#include <functional>
#include <gtest/gtest.h>
#include <sstream>

#include "gateway/server/node/conditions/condition_log.hpp"
#include "gateway/server/node/conditions/own_conditions.hpp"
#include "gateway/server/node/metrics.hpp"
#include "messages/compat.hpp"
#include "tests/paths.hpp"

namespace dkv {
namespace {

std::string text_of_source(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(test::source_folder() + path).rdbuf();
  return text.str();
}

/// Node 1 is the primary of s1, and a replica of s2.
class Conditions : public ::testing::Test {
 protected:
  Conditions() {
    Topology topology;
    topology.format_9 = true;
    topology.shards = {{ShardId{1}, "s1", 1, NodeId{1}, {NodeId{2}}, {NodeId{2}}},
                       {ShardId{2}, "s2", 1, NodeId{2}, {NodeId{1}}, {NodeId{1}}}};
    for (std::size_t slot = 0; slot < kSlotCount; ++slot) topology.slots[slot] = topology.shards[slot % 2].id;
    topology_ = std::make_shared<const Topology>(std::move(topology));
    recover();
  }

  void recover() {
    status_ = {};
    status_.conditions.emplace();
    for (const ShardInfo& shard : topology_->shards) {
      MemberStatus& copy = status_.members.emplace_back();
      copy.shard = shard.id;
      copy.shard_name = shard.name;
      copy.primary = shard.primary == NodeId{1};
      copy.ready = true;
      copy.problem_parts.emplace();
    }
  }

  /// Returns the lines that are logged meanwhile, each after its level.
  std::vector<std::string> pass(std::chrono::seconds time) {
    for (const TimePoint end = now_ + time; now_ < end; now_ += 1s) {
      std::vector<NodeCondition> present = find_conditions(
          status_, {NodeId{1}, topology_, security_, measures_, dkv::in_ms(now_.time_since_epoch())});
      present.insert(present.end(), status_.conditions->begin(), status_.conditions->end());
      log_.update(present, now_);
    }
    return std::exchange(lines_, {});
  }

  bool has_gauge(std::string_view code, int value) const {
    NodeLevels levels;
    levels.conditions = log_.counts();
    const std::string line =
        "\ndistrikv_condition{code=\"" + std::string(code) + "\"} " + std::to_string(value);
    return metrics_page({}, Measures(), levels).find(line + "\n") != std::string::npos;
  }

  static bool has_line(const std::vector<std::string>& lines, const std::string& start) {
    return std::ranges::any_of(lines, [&](const std::string& line) { return line.starts_with(start); });
  }

  MemberStatus& primary() { return status_.members[0]; }
  MemberStatus& replica() { return status_.members[1]; }

  TopologyPtr topology_;
  NodeStatus status_;
  SecurityStatus security_ = open_node_status();
  Measures measures_;
  TimePoint now_{1h};
  std::vector<std::string> lines_;
  ConditionLog log_{[this](LogLevel level, std::string_view text) {
    const char* name = level == LogLevel::error     ? "error "
                       : level == LogLevel::warning ? "warning "
                                                    : "info ";
    lines_.push_back(name + std::string(text));
  }};
};

TEST_F(Conditions, EachCriticalFindingIsLoggedAndExportedFromItsStartToItsEnd) {
  const std::map<FindingCode, std::function<void()>> causes{
      {FindingCode::shard_unavailable, [&] { replica().problem_parts->hears_no_primary = true; }},
      {FindingCode::too_few_copies, [&] { compat::set_state(primary(), compat::State::too_few_copies); }},
      {FindingCode::disk_full, [&] { compat::set_state(primary(), compat::State::read_only); }},
      {FindingCode::no_sound_copy, [&] { primary().damage = "a bad page"; }},
      {FindingCode::no_keeper_majority, [&] { status_.isolated = true; }},
      {FindingCode::keepers_lost, [&] { status_.conditions->push_back({kKeepersLostCode}); }},
      {FindingCode::cluster_split, [&] { status_.conditions->push_back({"cluster_split"}); }}};
  for (const FindingKind& kind : finding_kinds()) {
    if (kind.severity != Severity::critical) continue;
    const std::string name(kind.name);
    SCOPED_TRACE(name);
    ASSERT_TRUE(causes.contains(kind.code)) << "no node can see it";
    EXPECT_TRUE(has_gauge(name, 0));
    causes.at(kind.code)();
    EXPECT_TRUE(has_line(pass(10s), "error " + name + " began"));
    EXPECT_TRUE(has_gauge(name, 1));
    EXPECT_TRUE(pass(1h).empty());
    recover();
    EXPECT_TRUE(has_line(pass(1s), "info " + name + " ended"));
    EXPECT_TRUE(has_gauge(name, 0));
  }
}

TEST_F(Conditions, EachCriticalFindingHasACriticalAlertAndEachAlertOfTheTableARunbookEntry) {
  const std::string rules = text_of_source("/scripts/prometheus/alerts.yml");
  const std::string manual = text_of_source("/gateway/docs/findings.md");
  for (const FindingKind& kind : finding_kinds()) {
    if (kind.alert.empty() && kind.severity != Severity::critical) continue;
    const std::string alert(kind.alert);
    const std::size_t start = rules.find("- alert: " + alert + "\n");
    ASSERT_NE(start, std::string::npos) << kind.name;
    const std::string rule = rules.substr(start, rules.find("- alert:", start + 1) - start);
    EXPECT_TRUE(kind.severity != Severity::critical || rule.find("severity: critical") != std::string::npos)
        << alert;
    EXPECT_NE(rule.find("runbook: " + runbook_of(kind.code) + "\n"), std::string::npos) << alert;
    EXPECT_NE(manual.find("\n### " + alert + "\n"), std::string::npos) << alert;
  }
}

TEST_F(Conditions, AFailoverAndAStartAreNotLogged) {
  for (int failover = 0; failover < 3; ++failover) {
    status_.isolated = replica().problem_parts->hears_no_primary = true;
    primary().ready = false;
    EXPECT_TRUE(pass(4s).empty());
    recover();
    EXPECT_TRUE(pass(1s).empty());
  }
  primary().primary = primary().ready = false;
  compat::set_state(primary(), compat::State::recovering);
  EXPECT_TRUE(pass(1min).empty());
}

TEST_F(Conditions, ShardsWithOneCauseShareALine) {
  for (MemberStatus& copy : status_.members) {
    compat::set_state(copy, compat::State::read_only);
    copy.problem_parts->own = "the disk is full";
  }
  EXPECT_EQ(pass(1s), std::vector<std::string>{"error disk_full began for shards s1 and s2 (see "
                                               "findings.md#distrikvdiskfull): the disk is full"});
  EXPECT_TRUE(has_gauge("disk_full", 2));
  recover();
  EXPECT_EQ(pass(1s), std::vector<std::string>{"info disk_full ended for shards s1 and s2"});
}

TEST_F(Conditions, OneThatFlapsIsLoggedRarelyAndStillEnds) {
  std::vector<std::string> lines;
  const auto keep = [&](const std::vector<std::string>& more) {
    lines.insert(lines.end(), more.begin(), more.end());
  };
  for (int flap = 0; flap < 300; ++flap) {
    compat::set_state(primary(), compat::State::read_only);
    keep(pass(1s));
    recover();
    keep(pass(11s));
  }
  keep(pass(1min));
  ASSERT_EQ(lines.size(), 8U);
  for (std::size_t i = 0; i < lines.size(); ++i)
    EXPECT_TRUE(lines[i].starts_with(i % 2 == 0 ? "error disk_full began" : "info disk_full ended"))
        << lines[i];
}

TEST_F(Conditions, ACertificateIsLoggedAgainWhenItExpires) {
  security_.certificate_expires = 2 * 3600;
  security_.trust = TrustStatus{{}, 3600 + 60};
  EXPECT_TRUE(pass(1min).empty());
  EXPECT_TRUE(has_line(pass(59min), "warning certificate_expiring began"));
  EXPECT_EQ(pass(1h),
            std::vector<std::string>{"warning certificate_expiring continues: this node's certificate, or "
                                     "its CA, has expired, so HTTPS fails. Run distrikv status"});
}

TEST_F(Conditions, OnlyAFollowedBackupCanStall) {
  ShardMeasures& shard = *measures_.of("s1");
  shard.backed_up_ms.set(dkv::in_ms(now_.time_since_epoch()));
  EXPECT_TRUE(pass(1h).empty());
  shard.backed_up_ms.set(dkv::in_ms(now_.time_since_epoch()));
  shard.followed_ms.set(shard.backed_up_ms.value());
  EXPECT_TRUE(pass(2min).empty());
  EXPECT_TRUE(has_line(pass(2min), "warning backup_stalled began for shard s1"));
  shard.backed_up_ms.add(1);
  EXPECT_TRUE(has_line(pass(1s), "info backup_stalled ended"));
}

}  // namespace
}  // namespace dkv
