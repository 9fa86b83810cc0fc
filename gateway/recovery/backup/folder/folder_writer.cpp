#include "gateway/recovery/backup/folder/folder_writer.hpp"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <random>
#include <set>
#include <sys/file.h>
#include <sys/stat.h>
#include <system_error>
#include <utility>

#include "actors/runtime/posix_disk.hpp"
#include "gateway/recovery/backup/folder/base_file.hpp"
#include "gateway/recovery/backup/folder/cleanup.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/backup/folder/point_times.hpp"
#include "messages/try.hpp"
#include "topology/codec.hpp"

namespace dkv::backup {

namespace {

constexpr const char* kWriterLockFile = "writer.lock";
constexpr const char* kUnfinishedFolder = "unfinished";
/// A restore reads the whole log after its bases. These two bound that work.
constexpr std::uint64_t kMaxLogFilesPerBase = 86'400;
constexpr std::uint64_t kMinLogBytesPerBase = std::uint64_t{1} << 30;
/// Looking for expired points reads manifests, so it is not done for each point.
constexpr std::uint64_t kMaxExpiryIntervalMs = 60'000;

/// Whether the folder is a backup already. Otherwise it is created or found empty.
Result<bool> prepare_backup_folder(const std::filesystem::path& folder) {
  const auto format = check_format(folder);
  if (format) return true;
  if (format.error().code != Errc::not_found) return format.error();
  std::error_code failure;
  const std::filesystem::path parent = (folder.has_filename() ? folder : folder.parent_path()).parent_path();
  if (!parent.empty()) std::filesystem::create_directories(parent, failure);
  if (failure) return system_error(failure.value(), "cannot create folder", parent);
  if (const auto made = make_durable_folder(folder); !made) return made.error();
  if (!std::filesystem::is_directory(folder, failure))
    return Error{Errc::bad_request, folder.string() + " is not a folder"};
  const auto names = names_in(folder);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (name == kWriterLockFile || name == kUnfinishedFolder || name == kFormatFile || name == "lost+found")
      continue;
    return Error{Errc::bad_request, folder.string() + " is neither empty nor a backup folder: it holds \"" +
                                        name + "\". Choose a new or empty folder"};
  }
  return false;
}

std::uint64_t bytes_in_backup(const std::filesystem::path& folder) {
  return bytes_below(folder / kBasesFolder) + bytes_below(folder / kPointsFolder);
}

Error backup_folder_in_use(const std::filesystem::path& folder) {
  return {Errc::in_use, "another backup is writing to " + folder.string()};
}

std::uint64_t new_chain_id() {
  std::random_device source;
  return std::uniform_int_distribution<std::uint64_t>(kPlainStream + 1, UINT64_MAX)(source);
}

}  // namespace

FolderWriter::FolderWriter(std::filesystem::path folder, std::uint64_t keep_ms)
    : folder_(std::move(folder)), keep_ms_(keep_ms) {}

Result<void> FolderWriter::open() {
  const auto is_backup = prepare_backup_folder(folder_);
  if (!is_backup) return is_backup.error();
  if (auto locked = lock_folder(); !locked) return locked;
  if (auto locked = lock_file(); !locked) return locked;
  std::error_code failure;
  std::filesystem::remove_all(folder_ / kUnfinishedFolder, failure);
  if (failure) return system_error(failure.value(), "cannot clean up", folder_ / kUnfinishedFolder);
  if (auto made = make_durable_folder(folder_ / kUnfinishedFolder); !made) return made;
  if (!*is_backup) {
    StagedFile format(folder_ / kUnfinishedFolder / kFormatFile);
    if (auto written = format.append(kFormatLine); !written) return written;
    if (auto published = format.publish(folder_ / kFormatFile); !published) return published;
  }
  if (auto made = make_durable_folder(folder_ / kPointsFolder); !made) return made;
  return load_newest();
}

/// This lock cannot be deleted. NFS may refuse it or keep it local, so only a conflict is an error.
Result<void> FolderWriter::lock_folder() {
  folder_lock_ = Descriptor(::open(folder_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (::flock(folder_lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return backup_folder_in_use(folder_);
  return {};
}

/// This lock also works across the clients of an NFS server.
Result<void> FolderWriter::lock_file() {
  const std::filesystem::path path = folder_ / kWriterLockFile;
  file_lock_ = Descriptor(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (file_lock_.get() < 0) return system_error(errno, "cannot write to the folder", folder_);
  if (::flock(file_lock_.get(), LOCK_EX | LOCK_NB) == 0) return {};
  return errno == EWOULDBLOCK ? backup_folder_in_use(folder_) : system_error(errno, "cannot lock", path);
}

Result<void> FolderWriter::keep_lock() {
  struct stat held {};
  if (::fstat(file_lock_.get(), &held) != 0 || held.st_nlink > 0) return {};
  // Some file systems count no links, and the file may still be this writer's.
  file_lock_.close();
  if (auto locked = lock_file(); !locked) return locked;
  const auto points = all_point_files(folder_);
  if (!points) return points.error();
  if (!points->empty() && points->back().number > newest().number) return backup_folder_in_use(folder_);
  return {};
}

bool FolderWriter::lacks_subfolders() const {
  const auto is_gone = [&](const char* name) {
    return ::access((folder_ / name).c_str(), F_OK) != 0 && errno == ENOENT;
  };
  return is_gone(kPointsFolder) || is_gone(kUnfinishedFolder);
}

Result<void> FolderWriter::load_newest() {
  auto points = all_point_files(folder_);
  if (!points) return points.error();
  points_ = std::move(*points);
  if (const auto single = check_not_merged(folder_, points_); !single)
    return Error{Errc::bad_request, single.error().message};
  if (newest().number != 0) {
    // A killed run may have renamed its point file without making the name durable.
    const std::filesystem::path hour = (folder_ / point_file(newest())).parent_path();
    for (const std::filesystem::path& path : {hour, hour.parent_path()}) {
      if (auto synced = sync_folder(path); !synced) return synced;
    }
  }
  auto last = last_intact_manifest(folder_, points_);
  if (!last) return last.error();
  last_ = std::move(*last);
  const auto names = names_in(folder_ / kTopologiesFolder);
  if (!names) return names.error();
  for (auto name = names->rbegin(); name != names->rend() && !topology_; ++name) {
    const auto first_use = point_in_name(*name);
    if (!first_use || first_use->number > newest().number) continue;
    const auto topology = read_topology(folder_, *first_use);
    if (!topology && topology.error().code != Errc::corrupt) return topology.error();
    if (topology) topology_ = *topology;
  }
  DKV_TRY(admin_tokens_, AdminTokens::read(folder_, newest().number));
  return {};
}

void FolderWriter::add_admin_token(const std::string& hash) {
  if (admin_tokens_.add(hash)) has_new_admin_token_ = true;
}

Result<std::vector<ChainEnd>> FolderWriter::resume(
    const std::function<void(std::uint64_t done, std::uint64_t total)>& progress) {
  chains_.clear();
  log_.reset();
  unwritten_log_.clear();
  builds_on_last_ = false;
  needed_ = NeededFiles(folder_);
  std::vector<ChainEnd> ends;
  // New chains would not help here.
  if (const auto format = check_format(folder_); !format)
    return Error{Errc::io_error, format.error().message};
  if (const auto locked = keep_lock(); !locked) return locked.error();
  for (const char* name : {kPointsFolder, kUnfinishedFolder}) {
    if (const auto made = make_durable_folder(folder_ / name); !made) return made.error();
  }
  if (const auto deleted = delete_orphans(folder_, newest()); !deleted) return deleted.error();
  if (newest().number == 0) return ends;
  const auto point = open_known_point(folder_, newest());
  if (!point) return point.error();
  needed_.follow(last_, points_);
  if (const auto verified = (*point)->verify(progress); !verified) return verified.error();
  builds_on_last_ = true;
  topology_ = (*point)->point().topology;
  for (const ShardEntry& entry : last_.shards) {
    Chain& chain = chains_[entry.cut.shard] = Chain{entry.chain, entry.log_end, entry.base.first_log};
    chain.bases.push_back({.start = entry.cut.base_start, .entry = entry.base, .is_complete = true});
    ends.push_back(chain_end(entry.cut, entry.log_end, *topology_));
  }
  return ends;
}

Result<void> FolderWriter::begin_chain(ShardId shard, Position start) {
  chains_[shard] = Chain{new_chain_id(), start};
  return {};
}

Result<void> FolderWriter::add_frames(ShardId shard, std::string_view frames, Position last) {
  if (frames.empty()) return {};
  Chain& chain = chains_.at(shard);
  const PointInfo next{newest().number + 1, 0};  // commit() adds its time
  if (chain.first_log.number == 0) chain.first_log = next;
  chain.log_end = last;
  for (Base& base : chain.bases) {
    if (last.seq <= base.start.seq) continue;
    if (base.entry.first_log.number == 0) base.entry.first_log = next;
    base.entry.log_bytes += frames.size();
  }
  if (!log_) log_ = new_file();
  unwritten_log_.add(chain.id, frames);
  return unwritten_log_.write_some(*log_);
}

Result<void> FolderWriter::begin_base(ShardId shard, Position start) {
  Chain& chain = chains_.at(shard);
  std::erase_if(chain.bases, [](const Base& base) { return !base.is_complete; });
  chain.bases.push_back({.start = start, .file = new_file()});
  if (start.seq < chain.log_end.seq) chain.bases.back().entry.first_log = chain.first_log;
  return {};
}

Result<void> FolderWriter::add_chunk(ShardId shard, std::string records) {
  Base& base = chains_.at(shard).bases.back();
  const std::uint64_t count = records_in_chunk(records);
  if (count == 0) return {};
  base.entry.records += count;
  base.entry.bytes += records.size();
  return base.file->add(kPlainStream, records);
}

Result<void> FolderWriter::finish_base(ShardId shard) {
  chains_.at(shard).bases.back().is_complete = true;
  return {};
}

std::unique_ptr<BaseReader> FolderWriter::open_last_base(ShardId shard) {
  for (const ShardEntry& entry : last_.shards) {
    if (entry.cut.shard != shard || !builds_on_last_) continue;
    auto base = open_base_file(folder_, base_file(entry.base.first_use, shard), {});
    if (base) return std::move(*base);
  }
  return nullptr;
}

bool FolderWriter::is_unchanged(const RestorePoint& point) const {
  const auto is_same = [&](const ShardCut& cut, const ShardEntry& entry) {
    return cut.mark == entry.cut.mark && cut.base_start == entry.cut.base_start &&
           chains_.at(cut.shard).id == entry.chain;
  };
  return builds_on_last_ && !log_ && (point.topology == topology_ || *point.topology == *topology_) &&
         std::equal(point.shards.begin(), point.shards.end(), last_.shards.begin(), last_.shards.end(),
                    is_same);
}

Result<PointInfo> FolderWriter::commit(const RestorePoint& point, std::uint64_t now_ms) {
  const PointTime time = time_of_new_point(folder_, points_, last_, point.shards, now_ms);
  clock_lead_ms_ = time.clock_lead_ms;
  const PointInfo info{newest().number + 1, time.time_ms};
  if (info.time_ms <= newest().time_ms) {
    if (const auto allowed = allow_unordered_times(folder_); !allowed) return allowed.error();
    next_expiry_ms_ = 0;
  }
  Manifest manifest{info, newest(), last_.oldest, last_.topology};
  date_new_logs(info);
  if (const auto stored = store_topology(point.topology, manifest); !stored) return stored.error();
  for (const ShardCut& cut : point.shards) {
    const auto entry = store_base(cut, info);
    if (!entry) return entry.error();
    manifest.shards.push_back(*entry);
  }
  expire(manifest, point.shards, now_ms);
  std::set<std::uint64_t> earlier_chains;
  for (const ShardEntry& entry : last_.shards) earlier_chains.insert(entry.chain);
  if (const auto stored = store_point(std::move(manifest)); !stored) return stored.error();
  // A shard with a higher id was added after the cut, unless the cluster has gone back to before it.
  std::erase_if(chains_, [&](const auto& chain) {
    return topology_->find_shard(chain.first) == nullptr &&
           (chain.first <= topology_->last_shard || earlier_chains.contains(chain.second.id));
  });
  return info;
}

Result<void> FolderWriter::store_point(Manifest manifest) {
  const std::unique_ptr<BlockWriter> file = log_ ? std::move(log_) : new_file();
  if (auto written = unwritten_log_.write_all(*file); !written) return written;
  if (auto added = file->add(kPlainStream, encode_manifest(manifest)); !added) return added;
  if (auto published = publish(*file, point_file(manifest.self)); !published) return published;
  points_.push_back(manifest.self);
  last_ = std::move(manifest);
  needed_.follow(last_, points_);
  builds_on_last_ = true;
  return {};
}

Result<bool> FolderWriter::abandon_and_expire(std::uint64_t now_ms, const std::vector<ShardCut>& clocks) {
  chains_.clear();
  log_.reset();
  unwritten_log_.clear();
  if (const auto deleted = delete_orphans(folder_, newest()); !deleted) return deleted.error();
  if (has_lost_files(SIZE_MAX)) return false;
  // Only a new manifest can let points expire, so the newest point is repeated.
  Manifest repeated = last_;
  repeated.previous = newest();
  repeated.self = {newest().number + 1, newest().time_ms + 1};
  next_expiry_ms_ = 0;
  expire(repeated, clocks.empty() ? last_.cuts() : clocks, now_ms);
  const std::uint64_t before = bytes_in_backup(folder_);
  Result<void> done = repeated.oldest != last_.oldest ? store_point(std::move(repeated)) : Result<void>{};
  if (done) done = prune(SIZE_MAX);
  if (!done) return done.error();
  return bytes_in_backup(folder_) < before;
}

void FolderWriter::date_new_logs(PointInfo point) {
  for (auto& [shard, chain] : chains_) {
    if (chain.first_log.number == point.number) chain.first_log = point;
    for (Base& base : chain.bases) {
      if (base.entry.first_log.number == point.number) base.entry.first_log = point;
    }
  }
}

Result<void> FolderWriter::store_topology(const TopologyPtr& topology, Manifest& manifest) {
  const TopologyPtr previous = std::exchange(topology_, topology);
  const bool has_new_token = std::exchange(has_new_admin_token_, false);
  if (builds_on_last_ && !has_new_token && (topology == previous || *topology == *previous)) return {};
  manifest.topology = manifest.self;
  const auto file = new_file();
  admin_tokens_.add_current(*topology);
  if (auto added = admin_tokens_.write(*file); !added) return added;
  if (auto added = file->add(kPlainStream, encode(*topology)); !added) return added;
  return publish(*file, topology_file(manifest.topology));
}

Result<ShardEntry> FolderWriter::store_base(const ShardCut& cut, PointInfo point) {
  Chain& chain = chains_.at(cut.shard);
  const auto used = std::find_if(chain.bases.begin(), chain.bases.end(), [&](const Base& base) {
    return base.is_complete && base.start == cut.base_start;
  });
  DKV_ASSERT(used != chain.bases.end() && cut.mark.seq <= chain.log_end.seq);
  chain.bases.erase(chain.bases.begin(), used);
  Base& base = chain.bases.front();
  chain.first_log = base.entry.first_log;  // earlier files may expire
  if (const std::unique_ptr<BlockWriter> file = std::move(base.file)) {
    base.entry.first_use = point;
    if (const auto published = publish(*file, base_file(point, cut.shard)); !published)
      return published.error();
  }
  return ShardEntry{cut, chain.id, chain.log_end, base.entry};
}

void FolderWriter::expire(Manifest& manifest, const std::vector<ShardCut>& clocks, std::uint64_t now_ms) {
  if (keep_ms_ == 0 || now_ms < next_expiry_ms_) return;
  next_expiry_ms_ = now_ms + std::min(keep_ms_ / 16, kMaxExpiryIntervalMs);
  const PointInfo oldest = last_point_of_age(folder_, points_, keep_ms_, clocks, now_ms);
  if (oldest.number > manifest.oldest.number) manifest.oldest = oldest;
}

Result<void> FolderWriter::prune(std::size_t max_files) {
  // Without retention, a copy of the folder keeps the expired points that it still has.
  if (keep_ms_ == 0 || pruned_up_to_ == last_.oldest) return {};
  const auto is_done = delete_expired(folder_, points_, last_.oldest, max_files);
  if (!is_done || *is_done) pruned_up_to_ = last_.oldest;
  return is_done ? Result<void>{} : is_done.error();
}

bool FolderWriter::has_lost_files(std::size_t max_points) {
  return !builds_on_last_ || !check_format(folder_) || needed_.have_changed(max_points);
}

bool FolderWriter::wants_new_bases(std::uint64_t now_ms) const {
  std::uint64_t base_bytes = 0;
  std::uint64_t log_bytes = 0;
  bool has_old_log = false;
  for (const auto& [shard, chain] : chains_) {
    if (chain.bases.size() != 1 || chain.bases.front().file) return false;  // a new base is under way
    const BaseEntry& base = chain.bases.front().entry;
    base_bytes += base.bytes;
    log_bytes += base.log_bytes;
    if (base.first_log.time_ms == 0) continue;
    const bool is_misdated = base.first_log.time_ms > newest().time_ms;
    has_old_log = has_old_log ||
                  (keep_ms_ != 0 && (is_misdated || base.first_log.time_ms + keep_ms_ <= now_ms)) ||
                  base.first_log.number + kMaxLogFilesPerBase <= newest().number;
  }
  return has_old_log || log_bytes > std::max(base_bytes, kMinLogBytesPerBase);
}

std::unique_ptr<BlockWriter> FolderWriter::new_file() {
  return std::make_unique<BlockWriter>(folder_ / kUnfinishedFolder / std::to_string(++files_begun_));
}

Result<void> FolderWriter::publish(BlockWriter& file, const std::string& name) {
  auto published = file.publish(folder_, name);
  stored_bytes_ += file.size();
  return published;
}

}  // namespace dkv::backup
