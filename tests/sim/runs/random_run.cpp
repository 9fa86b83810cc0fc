#include "tests/sim/runs/random_run.hpp"

#include "tests/sim/checks/leftovers.hpp"
#include "tests/sim/checks/liveness_check.hpp"
#include "tests/sim/checks/write_copies.hpp"
#include "tests/sim/clients/quota_users.hpp"
#include "tests/sim/faults/damage_faults.hpp"
#include "tests/sim/faults/folder_faults.hpp"
#include "tests/sim/faults/history_faults.hpp"
#include "tests/sim/faults/layout_faults.hpp"

namespace dkv::sim {

namespace {

constexpr Duration kRandomHealAfter = 5s;
constexpr std::uint64_t kRandomQuotaBytes = 1'500;

FailoverOptions with_limits(const RunPlan& plan) {
  FailoverOptions options = plan.options;
  options.breaks = [&plan](NodeOptions& node) {
    if (plan.has(Fault::damage)) node.scrub.interval = 2s;
    if (plan.has(Fault::command)) {
      // One shard may come to have all that several had, with the outcomes of all idempotent writes.
      node.copy.max_bytes = 1 << 20;
      node.primary.slots_chunk_bytes = 2'000;
    }
    if (plan.options.breaks) plan.options.breaks(node);
  };
  return options;
}

class RandomRun {
 public:
  explicit RandomRun(const RunPlan& plan) : plan_(plan), life_(with_limits(plan), plan.topology, plan.rest) {}

  FailoverResult go() {
    prepare();
    life_.run([this](NodeId node) { strike(node); });
    if (quota_users_) quota_users_->stop_writers();
    if (history_.has_forked()) {
      history_.finish(plan_.rest);
    } else {
      if (is_ordinary()) LivenessCheck(life_, plan_.options).run();
      life_.finish();
      if (quota_users_) quota_users_->expect_exact_counts();
      if ((is_ordinary() || has_kept_all_folders()) && !has_unrecorded_moves())
        expect_no_leftovers(cluster_, plan_.options.upgraded);
    }
    cluster_.result().is_ordinary = is_ordinary();
    return cluster_.result();
  }

 private:
  void prepare() {
    if (plan_.options.prints_log) world_.print_log();
    const std::size_t copies = std::max<std::size_t>(plan_.write_copies, world_.topology().min_in_sync);
    if (copies > 1) expect_writes_on(cluster_, copies);
    if (plan_.has(Fault::lost_parts) || plan_.has(Fault::damage) || plan_.may_fork()) cluster_.supervise();
    plan_.has(Fault::lost_parts) ? folders_.give_up_lost_folders() : history_.forbid_rebuilds();
    if (plan_.has(Fault::damage)) damage_.act_as_operator();
    if (plan_.may_fork()) history_.keep_writing();
    if (plan_.has_quotas) start_quota_users();
    if (plan_.heals) layout_.send({rpc::ControlAction::set_healing, "", "", {}, in_ms(kRandomHealAfter)});
  }

  /// Nothing was forced or rolled back, and most keepers and a sound in-sync copy have kept their folders.
  bool is_ordinary() const {
    const FailoverResult& result = cluster_.result();
    return plan_.expects_no_operator && !plan_.has(Fault::lost_parts) &&
           result.forks + result.set_back + result.damage_undone == 0;
  }

  bool has_kept_all_folders() const {
    const FailoverResult& result = cluster_.result();
    return !plan_.options.upgraded && result.wiped + result.set_back + result.damaged == 0;
  }

  /// Older formats record no migrations. Nodes then keep the records that they cannot prove to have arrived.
  bool has_unrecorded_moves() const {
    return plan_.options.upgraded && cluster_.result().moves + cluster_.result().shards_removed != 0;
  }

  void start_quota_users() {
    quota_users_.emplace(cluster_);
    for (const bool evicts : {false, true}) {
      const std::string prefix = std::string(QuotaUsers::kKeys) + (evicts ? "cache/" : "store/");
      rpc::Control command{rpc::ControlAction::set_quota, "", ""};
      command.quota = Quota{prefix, kRandomQuotaBytes, evicts};
      layout_.send(command);
      quota_users_->start_writers(1, 200ms, [this, prefix] {
        const std::string key = prefix + std::to_string(random_.below(50));
        if (random_.chance(200'000)) return QuotaUsers::Batch{{key, 0, {}, OpCode::remove}};
        return QuotaUsers::Batch{{key, 20 + random_.below(100), 1h}};
      });
    }
  }

  /// The full stop that an upgrade from an earlier release takes. The nodes start again at random times.
  void stop_for_upgrade() {
    if (std::exchange(cluster_.result().was_upgraded, true)) return;
    life_.crash_all();
    const bool has_transactions = plan_.options.transactions || plan_.options.leases;
    world_.store_old_format(random_.between(std::uint64_t{has_transactions ? 6U : 5U}, std::uint64_t{8}));
  }

  void strike(NodeId node) {
    if (plan_.has(Fault::older_folders) && random_.chance(250'000) && !damage_.is_active())
      folders_.copy_folders(node);
    if (plan_.has(Fault::slow_disk)) sick_until_ = world_.now() + random_.between(300ms, 6s);
    const Fault fault = life_.one_of(plan_.faults);
    cause(admit(fault) ? fault : Fault::crash, node);
  }

  /// Each kind of fault spares one copy, but two kinds at once could take the last one.
  bool admit(Fault fault) {
    using enum Fault;
    const auto is_any_of = [&](std::initializer_list<Fault> all) {
      return std::ranges::count(all, fault) != 0;
    };
    if (is_any_of(
            {wiped_primary, lost_folders, unmounted_keepers, lost_parts, many_lost_parts, older_folders})) {
      if (damage_.is_active() || (fault != wiped_primary && layout_.is_removing())) return false;
      may_lack_folders_ = true;
    } else if (is_any_of({damage, damage_while_down, disk_errors, bad_log_sector})) {
      may_lack_folders_ = may_lack_folders_ && !layout_.is_calm();
      return !may_lack_folders_;
    }
    return true;
  }

  void cause(Fault fault, NodeId node) {
    using enum Fault;
    const auto sicken = [&](const Sickness& sickness) { life_.sicken(node, sickness, sick_until_); };
    switch (fault) {
      case crash:
        return life_.crash(node);
      case crash_all:
        return life_.crash_all();
      case planned_stop:
        return life_.stop(node);
      case freeze:
        return life_.freeze(node);
      case isolate:
        return life_.isolate(node);
      case partition:
        return life_.partition(node, life_.any_node());
      case full_disk:
        return life_.fill_disks(node);
      case hand_over:
        return life_.hand_over();
      case slow_disk:
        return sicken({.sync_time = random_.between(50ms, 900ms)});
      case hung_disk:
        return sicken({.hangs_until = sick_until_});
      case erratic_disk:
        return sicken({.sync_time = 200ms, .fast_syncs_per_million = 333'333});
      case thin_link:
        return sicken({.time_per_byte = random_.between(20us, 500us)});
      case lossy_link:
        return sicken({.lost_per_million = 200'000});
      case wrong_mtu:
        return sicken({.largest_message = 70 + random_.below(200)});
      case command:
        return layout_.any_command();
      case two_commands:
        layout_.any_command();
        return layout_.any_command();
      case healing_command:
        return layout_.any_healing_command();
      case upgrade:
        return stop_for_upgrade();
      case wiped_primary:
        return layout_.when_calm([this] { layout_.wipe_primary(); });
      case dead_keeper:
        return layout_.when_calm([this] { layout_.lose_keeper(); });
      case lost_folders:
        return folders_.lose_folders(node);
      case long_outage:
        return folders_.begin_long_outage(node);
      case unmounted_keepers:
        return folders_.unmount_keepers();
      case lost_parts:
        return folders_.lose_parts(node);
      case many_lost_parts:
        return folders_.lose_many();
      case older_folders:
        return folders_.set_back(node);
      case damage:
        return damage_.damage_any_copy();
      case damage_while_down:
        life_.crash_all();
        return damage_.damage_any_copy();
      case disk_errors:
        return damage_.interrupt_disks(node);
      case bad_log_sector:
        return damage_.break_log(node);
      case rollback:
        return history_.snapshot_or_roll_back();
      case late_volume:
        return layout_.when_calm([this] { history_.restart_without_a_volume(); });
      case forced_promotion:
        return history_.force_promotion();
    }
  }

  const RunPlan& plan_;
  Life life_;
  FailoverCluster& cluster_ = life_.cluster();
  SimWorld& world_ = cluster_.world();
  Random& random_ = world_.random();
  LayoutFaults layout_{life_};
  FolderFaults folders_{life_};
  DamageFaults damage_{life_};
  HistoryFaults history_{life_};
  std::optional<QuotaUsers> quota_users_;
  TimePoint sick_until_{};
  bool may_lack_folders_ = false;
};

}  // namespace

FailoverResult run_plan(RunPlan plan) {
  if (plan.options.upgraded)
    plan.faults.insert(plan.faults.end(), 1 + plan.faults.size() / 4, Fault::upgrade);
  return RandomRun(plan).go();
}

}  // namespace dkv::sim
