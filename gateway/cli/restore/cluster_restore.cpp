// `distrikv restore` without --prefix.
#include <algorithm>
#include <cstdio>
#include <memory>
#include <numeric>
#include <tuple>
#include <utility>

#include "gateway/cli/access/user_registry.hpp"
#include "gateway/cli/cluster/quota_change.hpp"
#include "gateway/cli/data/key_group.hpp"
#include "gateway/cli/outcome_view.hpp"
#include "gateway/cli/restore/first_admin.hpp"
#include "gateway/cli/restore/new_epochs.hpp"
#include "gateway/cli/restore/record_writer.hpp"
#include "gateway/cli/restore/restore_check.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/cli/shell_command.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/recovery/restore/restore_marker.hpp"
#include "messages/try.hpp"
#include "topology/access/credentials.hpp"

namespace dkv::cli {

namespace {

/// A resumed restore repeats the writes of about this long.
constexpr std::chrono::seconds kMarkerInterval{1};

bool makes_keys_volatile(const Topology& source, const Topology& target) {
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (source.find_shard(source.slots[slot])->store == StoreKind::lmdb &&
        target.find_shard(target.slots[slot])->store == StoreKind::memory)
      return true;
  }
  return false;
}

/// Removes the puts whose keys are known to exist, without transferring any value: a put that requires a
/// version which no record has always fails, and its result has the key's version.
void drop_existing_keys(Client& client, RecordBatch& batch) {
  std::vector<Operation> probes(batch.puts.size());
  for (std::size_t i = 0; i < probes.size(); ++i) {
    probes[i].code = OpCode::put;
    probes[i].key = batch.puts[i].key;
    probes[i].condition = {Condition::Kind::version, Position{}};
  }
  const auto results = client.execute(probes);
  std::vector<Operation> others;
  for (std::size_t i = 0; i < probes.size(); ++i) {
    if (results[i].code != Errc::condition_failed || results[i].version == Position{})
      others.push_back(batch.puts[i]);
  }
  batch.puts = std::move(others);
  if (batch.puts.empty()) batch.skipped_bytes = batch.bytes.size();
}

/// Whether the user's token still has all its rights in `later`.
bool is_unrevoked(const User& user, const Topology& later) {
  const auto now = std::ranges::find(later.users, user.name, &User::name);
  if (now == later.users.end() || now->token_hash != user.token_hash || now->role < user.role) return false;
  if (now->expires_at_s != 0 && (user.expires_at_s == 0 || now->expires_at_s < user.expires_at_s))
    return false;
  return now->role == UserRole::admin || std::ranges::all_of(user.grants, [&](const Grant& old) {
           return std::ranges::any_of(now->grants, [&](const Grant& grant) {
             return old.prefix.starts_with(grant.prefix) && grant.access >= old.access;
           });
         });
}

/// The newest point after `chosen` that opens, or null. Damage to a later point must not prevent the restore.
std::unique_ptr<backup::StoredPoint> open_later_point(const std::string& folder,
                                                      const backup::StoredPoint& chosen) {
  const auto points = backup::list_points(folder);
  for (std::size_t i = points ? points->size() : 0; i > 0 && (*points)[i - 1] != chosen.info(); --i) {
    if (auto later = backup::open_known_point(folder, (*points)[i - 1])) return std::move(*later);
  }
  return nullptr;
}

class ClusterRestore {
 public:
  explicit ClusterRestore(const RestoreJob& job) : job_(job), client_(job.client) {}

  Result<int> run() {
    if (auto prepared = prepare(); !prepared) return prepared.error();
    if (auto turned = turn_on_compression(job_); !turned) return turned.error();
    if (job_.settings.is_dry_run) return print_dry_run();
    Result<void> done = is_resumed_ ? Result<void>() : begin();
    if (done) done = write_keys();
    if (done) done = check_marker();
    if (done) done = add_quotas();
    if (done) done = add_users();
    if (done) done = remove_marker();
    if (done) return finish();
    Error stopped = done.error();
    if (has_lost_marker_) return stopped;
    stopped.message += is_resumed_ || has_begun_
                           ? ". The restore is incomplete: run the command again to resume it"
                           : "; nothing was written";
    if (stopped.code == Errc::disk_full && (is_resumed_ || has_begun_))
      stopped.message +=
          ", after you have added space. "
          "If compression is off, you can also delete all keys, and start over with --compression";
    return stopped;
  }

 private:
  using Steady = std::chrono::steady_clock;

  /// Repeats a call through a failover.
  template <class Call>
  auto patiently(const Call& call) const {
    const Wait wait(Wait::kSilent, job_.patience);
    auto result = call();
    while (!result && passes_with_time(result.error().code) && wait.try_pause(std::chrono::milliseconds(100)))
      result = call();
    return result;
  }

  Result<GetResult> read_marker() const {
    return patiently([&] { return client_.get(kRestoreMarkerKey); });
  }

  /// Everything that can fail before the first write.
  Result<void> prepare() {
    DKV_TRY(point_, open_chosen_point(job_.settings));
    if (const auto reached = client_.topology(); !reached) return reached.error();
    const auto found = read_marker();
    if (!found && found.error().code == Errc::forbidden)
      return Error{Errc::forbidden, "a restore without --prefix needs the role admin"};
    if (!found && found.error().code != Errc::not_found) return found.error();
    if (auto usable = found ? adopt_marker(found->value) : check_empty(); !usable) return usable;
    if (!marker_) marker_.emplace(*point_, job_.settings.choice());
    DKV_TRY(const auto target, client_.topology());
    if (makes_keys_volatile(*point_->point().topology, *target))
      check_.add("volatile_shards", "some keys of durable shards go to volatile shards of this cluster");
    is_source_ = is_backup_source(job_.client, *target, *point_);
    if (auto chosen = choose_users(); !chosen) return chosen;
    if (auto verified = verify_for_restore(job_.settings, *point_); !verified) return verified;
    return check_records();
  }

  Result<void> check_records() {
    ProgressMeter meter("Checking", ProgressMeter::Unit::records);
    meter.set_total(point_->base_records());
    RecordStream stream(*point_, "", job_.settings.scratch_folder, marker_->done());
    auto read = stream.for_each([&](const RecordBatch& batch) {
      const std::uint64_t age_ms = age_ms_of(point_->info());
      for (const Operation& put : batch.puts) {
        const bool is_overdue = is_past_deadline(put, age_ms);
        if (is_overdue) forecast_.expired.add(put.key);
        if (!batch.was_written && !(is_overdue && job_.settings.keeps_deadlines)) forecast_.space.add(put);
      }
      for (const Operation& put : batch.leased) {
        if (is_source_) forecast_.leased.add(put.key);
      }
      meter.add(batch.count);
      return Result<void>();
    });
    if (!read) return read;
    meter.clear();
    forecast_.keys = meter.done();
    forecast_.changes_keys = forecast_.keys != forecast_.leased.count;
    forecast_.is_source = is_source_;
    forecast_.is_incomplete = stream.has_met_marker();
    note_later_keys(job_.settings, point_->info());
    check_.run(*point_, forecast_);
    return is_resumed_ ? Result<void>() : check_.check_point_suits(point_->info(), forecast_);
  }

  Result<void> check_empty() {
    const auto is_empty = patiently([&] { return has_no_keys(client_); });
    if (!is_empty) return is_empty.error();
    if (*is_empty) return {};
    return Error{
        Errc::bad_request,
        "the cluster is not empty, and nothing was written. To bring keys back into it, use --prefix "
        "or --everything. Those restore no users or quotas: to get them too, empty the cluster first"};
  }

  Result<void> adopt_marker(const std::string& text) {
    DKV_TRY(auto marker, RestoreMarker::decode(text));
    if (auto same = continue_restore(job_.settings, marker, point_); !same) return same;
    marker_ = std::move(marker);
    is_resumed_ = true;
    earlier_ = std::accumulate(marker_->done().begin(), marker_->done().end(), std::uint64_t{0});
    std::fprintf(stderr, "Resuming %s\n", describe_point(point_->info()).c_str());
    return {};
  }

  /// The backup's own cluster still has its users, and one that was removed since must not come back.
  Result<void> choose_users() {
    if (job_.settings.skips_users || is_source_ || credentials_path(job_.options).empty()) return {};
    const auto later =
        job_.settings.includes_revoked_users ? nullptr : open_later_point(job_.settings.folder, *point_);
    const backup::StoredPoint& newest = later ? *later : *point_;
    DKV_TRY(first_admin_, RevokedFirstAdmin::find(job_, *newest.point().topology, newest.info().number));
    if (first_admin_) check_.add("admin_token_revoked", first_admin_->describe());
    std::vector<std::string> revoked;
    for (const User& user : point_->point().topology->users) {
      if (first_admin_ && user.name == kFirstAdminName) continue;
      if (is_unrevoked(user, *newest.point().topology)) {
        users_.push_back(user);
      } else {
        revoked.push_back(user.name);
      }
    }
    if (revoked.empty()) return {};
    check_.add(
        "revoked_users_left_out",
        "these users are not restored, because their tokens or rights were revoked after this point: " +
            list(revoked) + ". Add them again with " + cluster_command("user add", job_.options) +
            ", or restore into an empty cluster with --with-revoked-users");
    return {};
  }

  Result<void> begin() {
    if (auto raised = raise_epochs(job_.connection, point_->point().topology->version, job_.patience);
        !raised)
      return raised;
    has_begun_ = true;
    const auto put = patiently(
        [&] { return client_.put(kRestoreMarkerKey, marker_->encode(), {Condition::Kind::missing}); });
    if (put) return {};
    if (put.error().code != Errc::condition_failed) return put.error();
    // An earlier attempt has written it, or another restore has.
    DKV_TRY(const auto found, read_marker());
    if (found.value == marker_->encode()) return {};
    return Error{Errc::bad_request, "another restore is running"};
  }

  void keep_deadlines(std::vector<Operation>& puts) {
    const std::uint64_t age_ms = age_ms_of(point_->info());
    expired_ += std::erase_if(puts, [&](const Operation& put) { return is_past_deadline(put, age_ms); });
    for (Operation& put : puts) keep_deadline(put, age_ms);
  }

  Result<void> write_keys() {
    ProgressMeter meter("Restoring", ProgressMeter::Unit::records);
    meter.set_total(point_->base_records());
    auto save_at = Steady::now() + kMarkerInterval;
    WriteHooks hooks;
    hooks.before = [&](RecordBatch& batch) {
      if (job_.settings.keeps_deadlines) keep_deadlines(batch.puts);
      // The holders of another cluster's locks may still trust them, so those keys return for one TTL.
      if (!is_source_) batch.puts.insert(batch.puts.end(), batch.leased.begin(), batch.leased.end());
      // Keys may have been deleted since an earlier run wrote them.
      if (batch.was_written) drop_existing_keys(client_, batch);
      return Result<void>();
    };
    hooks.after = [&](const RecordBatch& batch) {
      meter.add(batch.count);
      records_ += batch.count;
      if (batch.was_written) return;
      marker_->add_done(batch.chain, batch.first, batch.count);
      if (Steady::now() < save_at) return;
      // A failure only makes a resumed restore repeat more. The condition keeps a late put from reviving it.
      std::ignore = client_.put(kRestoreMarkerKey, marker_->encode(), {Condition::Kind::exists});
      save_at = Steady::now() + kMarkerInterval;
    };
    RecordStream stream(*point_, "", job_.settings.scratch_folder, marker_->done());
    DKV_TRY(counts_, write_records(job_, stream, hooks));
    return {};
  }

  Result<void> check_marker() {
    const auto found = read_marker();
    if (!found && found.error().code != Errc::not_found) return found.error();
    const auto stored = found ? RestoreMarker::decode(found->value) : found.error();
    if (stored && stored->is_of(*point_)) return {};
    has_lost_marker_ = true;
    if (found)
      return Error{Errc::bad_request, "another restore has begun meanwhile. Delete all keys, and start over"};
    return Error{Errc::bad_request,
                 "the key " + std::string(kRestoreMarkerKey) +
                     " was deleted during the restore, and other keys may be missing too. Run the command "
                     "with --everything --with-queues to compare and complete them"};
  }

  /// After the keys, which may exceed a quota. Existing quotas stay as they are, and the backup's own cluster
  /// gets none back.
  Result<void> add_quotas() {
    std::vector<Quota> quotas = point_->point().topology->quotas;
    if (quotas.empty() || is_source_) return {};
    GlobalOptions options = job_.options;
    options.timeout = job_.patience;
    ClusterQuotaChannel channel(options);
    DKV_TRY(const auto present, channel.quotas());
    std::erase_if(quotas, [&](const Quota& one) {
      return std::ranges::count(present, one.prefix, &QuotaStatus::prefix) != 0;
    });
    const auto added = admin::enforce_quotas(channel, quotas);
    if (!added && added.error().code != Errc::bad_request) return added.error();
    if (!added)
      check_.add("quotas_left_out", "not all of the backup's quotas are restored: " + added.error().message);
    if (added) quotas_added_ = quotas.size();
    return {};
  }

  /// Last, so that applications cannot log in to half of their data. Existing users stay as they are, so the
  /// caller keeps its access.
  Result<void> add_users() {
    if (users_.empty()) return {};
    auto registry = UserRegistry::open(job_.options);
    if (!registry && registry.error().code != Errc::bad_request) return registry.error();
    if (!registry) {
      check_.add("users_left_out", "the backup's users are not restored: " + registry.error().message);
      return {};
    }
    for (const User& user : users_) {
      if (const auto existing = registry->find(user.name)) {
        if (existing->token_hash != user.token_hash) users_kept_.push_back(user.name);
        continue;
      }
      rpc::Control command{};
      command.action = rpc::ControlAction::add_user;
      command.user = user;
      auto added = patiently([&] { return registry->change(command); });
      if (!added && added.error().code != Errc::bad_request) return added.error();
      if (added) print_remarks(*added);
      if (!added)
        check_.add("users_left_out", "user " + user.name + " is not restored: " + added.error().message);
      if (added) ++users_added_;
    }
    return {};
  }

  Result<void> remove_marker() {
    const auto removed = patiently([&] { return client_.remove(kRestoreMarkerKey); });
    if (removed || removed.error().code == Errc::not_found) return {};
    return removed.error();
  }

  /// The first admin comes last, because the restore may be using its token.
  int finish() {
    const auto revoked = first_admin_ ? first_admin_->revoke(job_) : Result<void>();
    if (!revoked) {
      check_.add("admin_token_valid",
                 "the revoked token may still be valid: " + revoked.error().message + ". Replace it with " +
                     cluster_command(std::string("user rotate ") + kFirstAdminName, job_.options));
    } else if (first_admin_) {
      print_escaped(std::string("The earlier token of user ") + kFirstAdminName + " no longer works", stderr);
    }
    const int code = print_result();
    return revoked ? code : kProblems;
  }

  int print_dry_run() const {
    const char* const verdict = check_.is_point_refused() ? " would be refused" : " can be restored";
    return print_answer(job_.options.json,
                        {{"point", restore_point_json(point_->info())},
                         {"expired", forecast_.expired.count},
                         {"warnings", check_.warnings()}},
                        describe_point(point_->info()) + verdict + "; nothing was written");
  }

  int print_result() const {
    // After an interruption, the keys that exist already are the restore's own.
    const std::uint64_t kept = is_resumed_ ? 0 : counts_.kept;
    const std::uint64_t restored = records_ - kept - forecast_.leased.count - expired_;
    if (kept != 0)
      warn(std::to_string(kept) + " keys were written by clients during the restore, and were kept");
    const Json result{{"point", restore_point_json(point_->info())},
                      {"restored", restored},
                      {"kept", kept},
                      {"leased", forecast_.leased.count},
                      {"resumed_after", earlier_},
                      {"quotas_restored", quotas_added_},
                      {"users_restored", users_added_},
                      {"users_kept", users_kept_},
                      {"expired", std::max(expired_, forecast_.expired.count)},
                      {"warnings", check_.warnings()}};
    std::string text = "Restored " + std::to_string(restored) + " keys";
    if (quotas_added_ != 0)
      text += (users_added_ != 0 ? ", " : " and ") + std::to_string(quotas_added_) + " quotas";
    if (users_added_ != 0) text += " and " + std::to_string(users_added_) + " users";
    const auto elapsed = std::chrono::duration_cast<std::chrono::milliseconds>(Steady::now() - started_);
    text += " from " + describe_point(point_->info()) + " in " + format_duration(elapsed) +
            describe_expired(expired_);
    if (!users_kept_.empty())
      text += "\nThese users exist already, and keep their tokens and rights: " + list(users_kept_);
    return print_answer(job_.options.json, result, text);
  }

  const RestoreJob& job_;
  Client& client_;
  Steady::time_point started_ = Steady::now();
  std::unique_ptr<backup::StoredPoint> point_;
  std::optional<RestoreMarker> marker_;
  RestoreForecast forecast_;
  RestoreCheck check_{job_};
  std::vector<User> users_;  // to be added
  std::optional<RevokedFirstAdmin> first_admin_;
  bool is_source_ = false;  // the backup is of this cluster
  bool is_resumed_ = false;
  bool has_begun_ = false;
  bool has_lost_marker_ = false;
  std::uint64_t earlier_ = 0;  // records that earlier runs are known to have written
  std::uint64_t records_ = 0;  // of the point, as far as this run has come
  std::uint64_t expired_ = 0;  // of those, skipped because of their deadline
  WriteCounts counts_;
  std::size_t quotas_added_ = 0;
  std::size_t users_added_ = 0;
  std::vector<std::string> users_kept_;
};

}  // namespace

Result<int> restore_cluster(const RestoreJob& job) { return ClusterRestore(job).run(); }

}  // namespace dkv::cli
