#include "gateway/server/node/node.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <iterator>
#include <optional>
#include <thread>
#include <utility>

#include "actors/assembly.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "actors/runtime/timed_disk.hpp"
#include "actors/runtime/zmq/shared.hpp"
#include "actors/runtime/zmq_world.hpp"
#include "actors/store/lmdb/loading/page_cache.hpp"
#include "gateway/common/diagnosis/cluster_monitor.hpp"
#include "gateway/common/folder/backup_time_files.hpp"
#include "gateway/common/folder/clock_files.hpp"
#include "gateway/common/folder/data_folder.hpp"
#include "gateway/common/folder/files_in_use.hpp"
#include "gateway/common/folder/folder_files.hpp"
#include "gateway/common/folder/founding_mark.hpp"
#include "gateway/common/folder/history_files.hpp"
#include "gateway/common/folder/known_identity.hpp"
#include "gateway/common/folder/saved_state.hpp"
#include "gateway/common/folder/unreadable_files.hpp"
#include "gateway/server/coordinator/coordinator.hpp"
#include "gateway/server/http/server/server.hpp"
#include "gateway/server/node/bootstrap/addresses.hpp"
#include "gateway/server/node/bootstrap/exposure.hpp"
#include "gateway/server/node/bootstrap/foreign_nodes.hpp"
#include "gateway/server/node/bootstrap/founding.hpp"
#include "gateway/server/node/bootstrap/new_clients.hpp"
#include "gateway/server/node/bootstrap/old_node_guard.hpp"
#include "gateway/server/node/bootstrap/registered_host.hpp"
#include "gateway/server/node/conditions/own_conditions.hpp"
#include "gateway/server/node/conditions/split_watch.hpp"
#include "gateway/server/node/copy_placement.hpp"
#include "gateway/server/node/former_copies.hpp"
#include "gateway/server/node/http_options.hpp"
#include "gateway/server/node/layout.hpp"
#include "gateway/server/node/memory/budget_monitor.hpp"
#include "gateway/server/node/memory/memory_budget.hpp"
#include "gateway/server/node/metrics.hpp"
#include "gateway/server/node/probes/disk_prober.hpp"
#include "gateway/server/node/probes/link_prober.hpp"
#include "gateway/server/node/repair/disk_recovery.hpp"
#include "gateway/server/node/repair/repairs.hpp"
#include "gateway/server/node/set_aside_folder.hpp"
#include "gateway/server/node/shard_storage.hpp"
#include "gateway/server/node/threads/thread_advisor.hpp"
#include "gateway/server/node/topology_review.hpp"
#include "messages/compat.hpp"
#include "topology/endpoint.hpp"
#include "topology/fills.hpp"
#include "topology/inner.hpp"
#include "topology/members.hpp"
#include "topology/resolver.hpp"

namespace dkv {

namespace {

/// For the status that has_failed() asks for; a node that is busy for so long has not failed.
constexpr std::chrono::milliseconds kStatusTimeout{1'000};
constexpr std::chrono::seconds kOwnNameInterval{3};
/// Enough to hand a shard over and, if the new primary dies, to take it back.
constexpr std::chrono::seconds kDrainTimeout{3};
constexpr std::chrono::milliseconds kDrainStep{10};
/// After a hand-over the node redirects for this long, so that busy clients have left before it closes.
constexpr std::chrono::milliseconds kRedirectTime{300};

Result<std::unique_ptr<Disk>> open_keeper(const DataFolder& data) {
  auto folder = data.keeper_folder();
  if (!folder) return folder.error();
  return std::unique_ptr<Disk>(std::make_unique<PosixDisk>(std::move(*folder)));
}

class RunningNode final : public Node {
 public:
  RunningNode(const NodeSetup& setup, DataFolder data)
      : setup_(setup),
        self_(*setup.first.topology->find_node(setup.options.node)),
        data_(std::move(data)),
        identity_(data_.path(), setup.first.identity),
        layout_(data_, self_.id, setup.first.topology,
                {.start = [this](const ShardInfo& shard) { return start_copy(shard); },
                 .end = [this](ShardId id, const std::string& name) { end_copy(id, name); },
                 .warn = [this](const std::string& why) { setup_.log(LogLevel::warning, why); }}),
        repairs_(data_, {.suspend = [this](ShardId id) { layout_.suspend(id); },
                         .log = setup.log,
                         .wake = setup.wake,
                         .expansion_bytes =
                             [this](const std::string& shard) {
                               return expansion_bytes(shard, *options_.measures->of(shard));
                             }}),
        world_(
            {.self = self_.id,
             .topology = setup.first.topology,
             .log = setup.log,
             .on_news = [this](const WatchNews& news) { tell(news); },
             .measures = options_.measures,
             .on_topology = [this](const TopologyPtr& topology) { learn(topology); },
             .on_introduction =
                 [this](const ReportedTopology& reported) {
                   review_.take_introduction(reported);
                   split_.take_introduction(reported);
                 },
             .on_silent_nodes = [this](std::vector<NodeId> nodes) { review_.set_silent(std::move(nodes)); },
             .accepted = setup.first.accepted,
             .access = setup.security.access(),
             .listen = setup.first.address,
             .budgets = memory_.budgets(),
             .received_messages = received_messages(setup.options.memory.budget),
             .identity = setup.first.identity,
             .on_identity = [this](const ClusterIdentity& identity) { take_identity(identity); },
             .slow_log = slow_log_,
             .sampler = sampler_,
             .resources = [this] { return resources_of(data_); },
             .thread_load = [this](const NodeStatus& status) { return thread_load(status); },
             .add_conditions = [this](NodeStatus& status) { add_conditions(status); },
             .threads = options_.threads}),
        coordinator_(
            world_,
            {.own_rpc_endpoint = inner_addresses(self_).rpc,
             .metrics = [this] { return metrics(); },
             .cluster_report = [this] { return monitor_.report(); },
             .slow_requests = [this](bool with_keys) { return monitor_.slow_requests(with_keys); },
             .top = [this](std::size_t limit, bool with_keys) { return monitor_.top(limit, with_keys); },
             .sampler = sampler_.get(),
             .amend_status = [this](NodeStatus& status) { amend(status); },
             .credentials = setup.security.folder(),
             .allow_open = setup.security.allows_open(),
             .memory_budget = setup.options.memory.budget,
             .budgets = memory_.budgets()}),
        monitor_(coordinator_.node_client_options(), self_.name, setup.security.access()) {}

  Result<void> serve() {
    if (setup_.first.starts_empty) {
      const auto aside = data_.set_all_aside();
      if (!aside) return aside.error();
      setup_.log(LogLevel::error,
                 "this node was started from an outdated topology file, apart from its cluster. It rejoins "
                 "the cluster empty; anything that it stored meanwhile is in " +
                     *aside);
    }
    if (auto recorded = setup_.security.record_in(data_.path()); !recorded) return recorded;
    if (auto recorded = record_exposure(data_.path(), setup_.security.is_exposed_at(setup_.first.address)); !recorded) {
      if (is_new_folder(data_.path())) return recorded;  // or it would pass for one that has been open
      setup_.log(LogLevel::warning, "cannot record whether this node is open: " + recorded.error().message);
    }
    if (needs_init_ && setup_.first.topology->change == 0) {
      setup_.log(LogLevel::info,
                 "the data folder is empty, so this node waits for its cluster. To form a new cluster instead, "
                 "run: " + init_command(setup_.options));
    }
    save_identity();
    layout_.save(*setup_.first.topology);
    if (auto saved = save_addresses(data_.path(), *setup_.first.topology); !saved)
      setup_.log(LogLevel::warning, "cannot save the topology: " + saved.error().message);
    note_own_host(setup_.options, *setup_.first.topology);
    set_aside_.collect();
    recall_last_states();
    if (auto spawned = spawn(); !spawned) return spawned;
    histories_.save();  // before the register replaces those states
    if (auto started = world_.start(); !started) return started;
    start_probers();
    // In a secure cluster, another cluster's node fails the client's certificate check.
    if (!setup_.security.access())
      foreign_.emplace(
          self_.id, [this] { return layout_.known(); }, identity_, setup_.log);
    HttpServerOptions http = http_options(self_, setup_, memory_.budgets(), foreign_);
    http.identity = [this] { return identity_.get(); };
    http.loops = options_.threads;
    http.cores = static_cast<std::size_t>(cores_.usable());
    http.run_loop = [this](std::size_t thread, HostedLoop* loop) { world_.host(thread, loop); };
    http.slow_log = slow_log_;
    http.max_scans = coordinator_.max_scans();
    http.spool_folder = data_.path();
    http_.emplace(std::move(http), coordinator_);
    for (const auto& count : http_->counts()) budget_monitor_.add(count.name, count.unit, count.budget);
    budget_monitor_.add_outcomes(options_.primary.outcome_budgets.senders);
    auto started = http_->start();
    serves_http_ = started.has_value();
    if (const auto& use = http_->io_uring_use(); started)
      setup_.log(LogLevel::info, use ? "HTTP uses io_uring" : "HTTP does not use io_uring: " + use.error().message);
    return started;
  }

  rpc::Reply call(rpc::Request request, std::chrono::milliseconds timeout) override {
    return world_.call(std::move(request), timeout);
  }

  void drain() override {
    const TopologyPtr before = layout_.known();
    world_.announce_stop();
    const auto deadline = std::chrono::steady_clock::now() + kDrainTimeout;
    while (!have_members_stopped() && std::chrono::steady_clock::now() < deadline)
      std::this_thread::sleep_for(kDrainStep);
    const TopologyPtr after = layout_.known();
    const bool handed_over =
        std::any_of(before->shards.begin(), before->shards.end(), [&](const ShardInfo& shard) {
          const ShardInfo* now = after->find_shard(shard.id);
          return shard.primary == self_.id && now != nullptr && now->primary != self_.id;
        });
    if (handed_over) std::this_thread::sleep_for(kRedirectTime);
  }

  ~RunningNode() override {
    exit_if_files_are_lost();
    world_.announce_stop();
    if (!failed_) data_.forget_crashes();
    link_prober_.request_stop();
    former_copies_.reset();  // its thread may be using the router
    // The world after HTTP, so that what came in through HTTP is still answered.
    if (http_) http_->stop();
    coordinator_.begin_stop();
    coordinator_.finish_stop();
    world_.stop();
    save_identity();
    if (const TopologyPtr newest = layout_.newest()) layout_.save(*newest);
    end_founding();
    clocks_.keep_all();
    histories_.save();
    backup_times_.save_all();
    repairs_.write_markers();
    http_.reset();
    foreign_.reset();
  }

  State tend() override {
    exit_if_files_are_lost();
    save_identity();
    if (const auto newer = review_.check_introductions()) return restart_from(*newer);
    if (!setup_.security.reload()) return State::rekeyed;
    if (has_lost_new_hosts_ || has_own_name_moved()) return State::moved;
    end_founding();
    if (needs_init_ && !layout_.newest() && has_founding_mark(data_.path())) {
      setup_.log(LogLevel::info, "--init has marked the data folder; restarting to form the cluster");
      return State::marked;
    }
    new_clients_.tend(*this, layout_.newest());
    split_.tend();
    data_.tend_ballast();
    const NodeResources resources = resources_of(data_);
    options_.verdicts->note_space(resources.disk_bytes, resources.disk_free_bytes);
    clocks_.keep();
    histories_.save();
    backup_times_.save(runtime::boot_now());
    memory_.tend();
    budget_monitor_.sample(runtime::boot_now());
    if (const TimePoint now = runtime::boot_now(); advisor_.is_due(now))
      advisor_.add(sample_threads(*options_.measures, cores_, now));
    for (const ShardId id : recovery_.tend(runtime::boot_now())) layout_.suspend(id);
    set_aside_.collect();
    repairs_.tend(std::chrono::system_clock::now());
    if (!layout_.follow(runtime::boot_now())) {
      discovered_ = {layout_.newest()};
      return layout_.is_forgotten_by(*discovered_.topology) ? State::outdated : State::removed;
    }
    former_copies_->tend(runtime::boot_now());
    const auto status = this->status();
    if (!status) return State::serves;
    if (status->conditions) setup_.conditions.update(*status->conditions, runtime::boot_now());
    if (const auto newer = review_.ask_others(status->isolated)) return restart_from(*newer);
    return has_failed(status->members) ? State::failed : State::serves;
  }

  ReportedTopology discovered() const override { return discovered_; }

  std::string description() const override {
    std::string copies;
    for (const ShardInfo& shard : setup_.first.topology->shards) {
      if (is_member(shard, self_.id)) copies += (copies.empty() ? "; shards " : ", ") + shard.name;
    }
    return (setup_.security.has_secure_ports() ? "https://" : "http://") + self_.http + " (node " +
           self_.name + copies + "; rpc " + self_.rpc +
           (setup_.first.address == listen_host(self_, "") ? "" : "; listening on " + setup_.first.address) +
           ")";
  }

 private:
  State restart_from(const ReportedTopology& newer) {
    discovered_ = newer;
    return State::outdated;
  }

  /// A crash may have come before tend() saved the shards' last states. A node that is its own register serves
  /// at once, so it may crash again before the next tend(). What a sole keeper has accepted is chosen.
  void recall_last_states() {
    const auto saved = read_saved_state(data_.path());
    if (saved && saved->accepted && saved->accepted->keepers.size() == 1) histories_.learn(saved->accepted);
  }

  /// The mark of --init lasts until the cluster has formed.
  void end_founding() {
    if (layout_.newest() && !std::exchange(has_formed_, true)) remove_founding_mark(data_.path());
  }

  void start_probers() {
    disk_prober_ = start_disk_prober(data_.path() + "/" + DataFolder::kIdentityFile, options_.verdicts, setup_.log);
    link_prober_ = start_link_prober({self_.id, [this] { return layout_.known(); },
                                      coordinator_.node_client_options(), options_.verdicts, setup_.log});
  }

  /// An orderly stop would write new files, and the next start would refuse a folder that has only those.
  void exit_if_files_are_lost() const {
    const auto lost = in_use_.find_lost();
    if (!lost) return;
    setup_.log(LogLevel::error,
               *lost +
                   " was deleted, moved or replaced while the node was running; exiting. If the files that "
                   "it had open still exist, put them back: a copy may lack the latest writes");
    std::quick_exit(EXIT_FAILURE);
  }

  /// Nothing while the actors are too busy to give one.
  std::optional<NodeStatus> status(bool with_usage = false) {
    rpc::Request request;
    request.with_usage = with_usage;
    request.with_problems = request.reads_format_8 = request.with_conditions = true;
    request.type = rpc::Type::status;
    request.with_disk = true;
    rpc::Reply reply = world_.call(std::move(request), kStatusTimeout);
    auto* status = std::get_if<NodeStatus>(&reply.body);
    return status != nullptr ? std::optional(std::move(*status)) : std::nullopt;
  }

  bool has_failed(const std::vector<MemberStatus>& members) {
    if (!lasts_ && std::chrono::steady_clock::now() - started_ >= kSteadyTime) {
      lasts_ = true;
      data_.forget_crashes();
    }
    const bool has_copies = !members.empty() || recovery_.is_reopening();
    failed_ = has_copies && std::all_of(members.begin(), members.end(), [](const MemberStatus& member) {
                return compat::state_of(member) == compat::State::failed;
              });
    failed_ = failed_ && !recovery_.may_recover(runtime::boot_now());
    return failed_;
  }

  /// The router knows only the copies that run. A node is ready once it has read the register and runs all.
  void amend(NodeStatus& status) {
    status.disk = disk_health();
    const TopologyPtr topology = layout_.newest();
    if (topology == nullptr || topology->find_node(self_.id) == nullptr) {
      status.ready = false;
      return;
    }
    for (const ShardInfo& shard : topology->shards) {
      const auto is_of_shard = [&](const MemberStatus& member) { return member.shard == shard.id; };
      if (!is_member(shard, self_.id) ||
          std::any_of(status.members.begin(), status.members.end(), is_of_shard))
        continue;
      MemberStatus& missing = status.members.emplace_back();
      missing.shard = shard.id;
      missing.shard_name = shard.name;
      compat::set_state(missing, compat::State::starting);
      status.ready = status.ready && is_new_copy(shard, self_.id);
    }
  }

  /// Any thread.
  void add_conditions(NodeStatus& status) {
    const NodeCircumstances node{self_.id, layout_.newest(), setup_.security.status(), *options_.measures,
                                 in_ms(std::chrono::system_clock::now().time_since_epoch()), memory_.shortage()};
    std::ranges::move(find_conditions(status, node), std::back_inserter(*status.conditions));
  }

  DiskHealth disk_health() const {
    DiskHealth health = repairs_.disk_health();
    health.scrub_interval_ms = in_ms(setup_.options.limits.scrub.interval);
    return health;
  }

  NodeThreads thread_load(const NodeStatus& status) const {
    return {thread_statuses(*options_.measures, status), advisor_.advice()};
  }

  bool have_members_stopped() {
    const auto status = this->status();
    return status &&
           std::all_of(status->members.begin(), status->members.end(), [](const MemberStatus& member) {
             return compat::state_of(member) == compat::State::stopped;
           });
  }

  void learn(const TopologyPtr& topology) {
    if (const auto& access = setup_.security.access()) access->set_users(topology->users, true);
    const bool is_first = layout_.newest() == nullptr;
    layout_.learn(topology);
    histories_.learn(topology);
    if (is_first) check_new_hosts(topology);
    monitor_.observe(topology);
    coordinator_.learn(*topology, self_.id);
    if (!serves_http_) return;
    Topology announced = *topology;
    announced.site = identity_.get().lineage.site;
    http_->announce(announced);
  }

  void take_identity(const ClusterIdentity& identity) {
    if (identity_.set(identity)) setup_.wake();
  }

  void save_identity() {
    const auto saved = identity_.save();
    if (!saved && !has_unsaved_identity_)
      setup_.log(LogLevel::warning, "cannot save the cluster's identity: " + saved.error().message);
    has_unsaved_identity_ = !saved;
  }

  bool has_own_name_moved() {
    const auto now = std::chrono::steady_clock::now();
    if (now < resolves_own_name_at_) return false;
    resolves_own_name_at_ = now + kOwnNameInterval;
    const std::string host = listen_host(self_, setup_.options.listen);
    if (!has_name_moved_here(host, setup_.first.address)) return false;
    setup_.log(
        LogLevel::warning,
        host == "::" || host == "0.0.0.0"
            ? "this node's name resolves to another IP version; restarting to listen on " + host
            : host + " no longer resolves to " + setup_.first.address + "; restarting at its new address");
    return true;
  }

  /// A node that had missed a change of the layout learns it with its first topology, at the old addresses.
  /// Later layouts already have the new ones, or a later move.
  void check_new_hosts(const TopologyPtr& first) {
    if (has_new_clients_) setup_.wake();
    if (first->layout == setup_.first.topology->layout) return;
    const auto moved = with_new_hosts(first, setup_.options.new_hosts);
    if (!moved || *moved == first) return;
    setup_.log(LogLevel::warning, "restarting to apply --new-hosts to a newer layout");
    has_lost_new_hosts_ = true;
    setup_.wake();
  }

  Result<void> start_copy(const ShardInfo& shard) {
    memory_.add_copy(shard);
    placement_.learn(*layout_.known());
    // A rebuilt copy must not inherit the acknowledgements of the one that it replaces.
    NodeOptions options = options_;
    options.process = random_number();
    auto actors =
        assemble_copy(shard, self_.id, options, [this](const ShardInfo& one) { return open_storage(one); });
    if (!actors) {
      memory_.remove_copy(shard.id);
      return actors.error();
    }
    setup_.log(LogLevel::info, "shard " + shard.name + ": replica added to this node");
    world_.spawn(std::move(*actors));
    return {};
  }

  void end_copy(ShardId id, const std::string& name) {
    std::vector<Address> actors;
    for (const Role role : {Role::member, Role::log, Role::checkpoint, Role::clock})
      actors.push_back({self_.id, role, id});
    world_.retire(actors);
    set_aside_.collect();
    for (const std::string& path : store_paths(name)) in_use_.remove(path);
    repairs_.forget(id);
    recovery_.on_ended(id, runtime::boot_now());
    memory_.remove_copy(id);
    placement_.remove(id);
    clocks_.forget(data_.shard_paths(name).log + "/clock");
    histories_.forget(id);
    backup_times_.forget(data_.shard_paths(name).log);
    options_.measures->forget(name);
    setup_.log(LogLevel::info, "shard " + name + ": replica removed from this node");
  }

  /// What a new copy would need beyond this one, while compression is off. A removed copy gets no successor.
  std::uint64_t expansion_bytes(const std::string& name, const ShardMeasures& copy) {
    const TopologyPtr topology = layout_.known();
    const ShardInfo* shard = topology->find_shard(name);
    const bool expands = !topology->compression && shard != nullptr && is_member(*shard, self_.id);
    return expands ? copy.compression_saved_bytes.value() : 0;
  }

  /// Only those of the HTTP server watch, and it lives as long as the world runs.
  void tell(const WatchNews& news) {
    if (http_) http_->tell(news);
  }

  /// Also while the actors are too busy to give a status.
  std::string metrics() {
    auto status = this->status(true);
    if (status) amend(*status);
    NodeLevels levels = levels_of(data_);
    levels.budgets = budget_monitor_.levels();
    levels.conditions = setup_.conditions.counts();
    levels.topology = layout_.known();
    levels.start_time = began_;
    levels.slow_requests = slow_log_->slow_count();
    levels.large_requests = slow_log_->large_count();
    levels.dropped_log_lines = setup_.dropped_log_lines();
    levels.security = setup_.security.status();
    if (const auto& access = setup_.security.access()) {
      levels.access_refusals = access->refusals();
      levels.users = access->users();
    }
    levels.http_connections = http_->open().connections;
    levels.http_streams = http_->open().streams;
    levels.call_streams = http_->open().call_streams;
    levels.http_waits = http_->open().waits;
    const jobs::QueueTotals& queues = http_->queue_totals();
    levels.queue_claims_won = queues.claims_won;
    levels.queue_claims_lost = queues.claims_lost;
    levels.queue_scans = queues.scans;
    levels.queue_jobs_set_aside = queues.set_aside;
    return metrics_page(status.value_or(NodeStatus{}), *options_.measures, levels);
  }

  std::string clock_file(const ShardInfo& shard) const {
    return data_.shard_paths(shard.name).log + "/clock";
  }

  std::vector<std::string> store_paths(const std::string& shard) const {
    const std::string store = data_.shard_paths(shard).store;
    return {store, store + "/data.mdb"};
  }

  Result<MemberStorage> open_storage(const ShardInfo& shard) {
    recovery_.watch(shard);
    auto storage =
        open_shard_storage(data_, shard, setup_.log, {.transaction_bytes = memory_.transaction_bytes()});
    if (!storage) return recovery_.on_open_failed(shard, storage.error());
    for (const std::string& path : store_paths(shard.name)) in_use_.add(path);
    storage->history = histories_.open(shard.id, data_.shard_paths(shard.name).log);
    backup_times_.open(data_.shard_paths(shard.name).log, options_.measures->of(shard.name));
    const auto syncs = std::make_shared<CopyLatency>(setup_.options.slow.slow);
    options_.measures->of(shard.name)->show_latency({}, syncs);
    storage->log = with_timed_syncs(std::move(storage->log), syncs);
    return storage;
  }

  Result<void> spawn() {
    NodeOptions& options = options_;
    options.process = random_number();
    options.timing = timing_of(setup_.first.topology->failover);
    options.machine = machine_time();
    options.unix_time = [] { return machine_time().system; };
    options.verdicts = std::make_shared<NodeVerdicts>();
    options.rounds = std::make_shared<std::vector<CommitRound>>(options.threads);
    options.copy.has_readers = true;
    options.may_raise_format = [this] { return old_nodes_.are_stopped(); };
    options.expects_cluster = options.expects_cluster || needs_init_;
    if (const auto& access = setup_.security.access()) options.first_admin = access->credentials()->first_admin;
    options.track_health = [this](const ShardInfo& shard) {
      auto health = repairs_.track(shard);
      health->set_faults(recovery_.on_opened(shard));
      return health;
    };
    options.open_clock = [this](const ShardInfo& shard) {
      return clocks_.open(clock_file(shard), setup_.wake);
    };
    options.place_copy = [this](const ShardInfo& shard) { return placement_.place(shard); };
    options.disk_health = [this] { return disk_health(); };
    options.copy_sizes = [this, measures = options.measures] {
      std::vector<peer::CopySize> sizes;
      for (const auto& [shard, copy] : measures->shards())
        sizes.push_back(
            {shard, copy->live_bytes.value() + copy->log_bytes.value() + expansion_bytes(shard, *copy)});
      return sizes;
    };
    options.problems = [this] {
      std::vector<NodeCondition> problems = set_aside_.problems();
      for (NodeCondition& problem : budget_monitor_.problems()) problems.push_back(std::move(problem));
      if (auto split = split_.problem()) problems.push_back(std::move(*split));
      return problems;
    };
    options.crash_loop = data_.crashes() >= kCrashLoop;
    if (options.crash_loop) {
      setup_.log(LogLevel::warning, std::to_string(data_.crashes()) +
                                        " consecutive crashes within a minute of startup; other nodes get "
                                        "priority as primary for this node's shards");
    }
    for (const ShardInfo& shard : setup_.first.topology->shards) {
      if (is_member(shard, self_.id)) memory_.add_copy(shard);
    }
    setup_.log(LogLevel::info, memory_.description());
    setup_.log(LogLevel::info, setup_.options.threads_description);
    if (const std::uint64_t available = setup_.options.memory.machine;
        setup_.options.memory.is_explicit && setup_.options.memory.budget > available) {
      setup_.log(LogLevel::warning,
                 "--memory exceeds the " + std::to_string(available >> 20) +
                     " MiB of this machine or cgroup, so the node may be killed; lower it");
    }
    if (const auto works = check_mincore(); !works) setup_.log(LogLevel::warning, works.error().message);
    std::vector<std::string> clocks;
    for (const ShardInfo& shard : setup_.first.topology->shards) clocks.push_back(clock_file(shard));
    hand_down_clock(data_.path() + "/clock", clocks);
    auto actors = assemble_node(
        *setup_.first.topology, self_.id, options,
        [this](const ShardInfo& shard) { return open_storage(shard); },
        [this] { return open_keeper(data_); });
    if (!actors) return actors.error();
    in_use_.add(data_.path() + "/" + DataFolder::kKeeperFolder);
    for (PlacedActor& one : *actors) world_.spawn(one.thread, one.address, std::move(one.actor));
    return {};
  }

  // In this order: whoever comes later uses what comes before.
  NodeSetup setup_;
  NodeOptions options_ = setup_.options.limits;  // with what the node sets itself
  MemoryBudget memory_{setup_.options.memory, options_};
  BudgetMonitor budget_monitor_{memory_.budgets()};
  NodeInfo self_;
  CopyPlacement placement_{options_.threads, *setup_.first.topology, self_.id};
  DataFolder data_;
  SetAsideFolder set_aside_{data_};
  FilesInUse in_use_;
  KnownIdentity identity_;
  ClockFiles clocks_;
  HistoryFiles histories_;
  BackupTimeFiles backup_times_;
  Layout layout_;
  OldNodeGuard old_nodes_{setup_.security, self_.name, [this] { return layout_.known(); },
                          [this](const std::string& text) { setup_.log(LogLevel::warning, text); }};
  Repairs repairs_;
  DiskRecovery recovery_{data_, setup_.log};
  TopologyReview review_{setup_, self_, layout_, identity_, [this] { return status(true); }};
  SplitWatch split_{setup_, layout_, identity_};
  ReportedTopology discovered_;
  NewClients new_clients_{setup_};
  const bool has_new_clients_ = new_clients_.is_pending();  // for any thread
  std::atomic<bool> serves_http_ = false;
  std::atomic<bool> has_lost_new_hosts_ = false;
  std::shared_ptr<SlowLog> slow_log_ = std::make_shared<SlowLog>(
      setup_.options.slow, [this](const std::string& line) { setup_.log(LogLevel::info, line); });
  std::shared_ptr<TrafficSampler> sampler_ = std::make_shared<TrafficSampler>();
  MachineCores cores_;
  ThreadAdvisor advisor_;
  ZmqWorld world_;
  Coordinator coordinator_;
  ClusterMonitor monitor_;
  std::optional<FormerCopies> former_copies_{std::in_place, data_, coordinator_.node_client_options(),
                                             setup_.log};
  std::optional<ForeignNodes> foreign_;
  PeriodicThread disk_prober_;
  PeriodicThread link_prober_;
  std::optional<HttpServer> http_;
  const double began_ =
      std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();
  std::chrono::steady_clock::time_point started_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point resolves_own_name_at_ = started_ + kOwnNameInterval;
  const bool needs_init_ = needs_init(setup_.options);  // at the start
  bool has_formed_ = false;
  bool lasts_ = false;
  bool failed_ = false;
  bool has_unsaved_identity_ = false;
};

}  // namespace

std::unique_ptr<Node> Node::start(const NodeSetup& setup, Failure& failure) {
  const NodeInfo& self = *setup.first.topology->find_node(setup.options.node);
  const auto fail = [&](const Error& error, bool of_data_folder = false) {
    failure = {error, of_data_folder};
    return nullptr;
  };
  if (auto prepared =
          setup.security.prepare(*setup.first.topology, self, setup.first.address, setup.options.data);
      !prepared)
    return fail(prepared.error());
  // A folder that is made for a node which cannot start would refuse another cluster's later.
  if (!DataFolder::is_taken(setup.options.data)) {
    if (auto free = check_addresses(self, setup.first.address); !free) return fail(free.error());
  }
  auto data = DataFolder::take(setup.options.data, setup.options.node, setup.first.topology->id);
  if (!data) return fail(data.error(), true);
  const auto warn = [&](const std::string& text) { setup.log(LogLevel::warning, text); };
  repair_small_files(*data, warn);
  const Topology& topology = *setup.first.topology;
  if (topology.keepers.size() > 2 || find_keeper(topology, self.id) == nullptr)
    replace_unreadable_keeper(*data, warn);
  auto node = std::make_unique<RunningNode>(setup, std::move(*data));
  if (auto started = node->serve(); !started) return fail(started.error());
  return node;
}

}  // namespace dkv
