#include "gateway/common/folder/data_folder.hpp"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <fcntl.h>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <optional>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>
#include <vector>

#include "actors/runtime/new_name.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "gateway/common/folder/ballast.hpp"
#include "gateway/common/folder/delete_copy.hpp"
#include "gateway/common/folder/founding_mark.hpp"
#include "gateway/common/folder/small_file.hpp"

namespace dkv {

namespace {

constexpr std::uint64_t kFormat = 2;
constexpr std::string_view kShardPrefix = "shard-";
constexpr const char* kLockFile = "lock";
/// In the root of every ext4 volume.
constexpr const char* kLostAndFound = "lost+found";
constexpr const char* kStartsFile = "starts";

std::string to_hex(std::uint64_t number) {
  char text[17];
  std::snprintf(text, sizeof(text), "%016llx", static_cast<unsigned long long>(number));
  return text;
}

/// Whether the folder holds something, but nothing that a first start could have left behind.
Result<bool> is_somebody_elses(const std::string& path) {
  std::error_code code;
  bool foreign = false;
  for (std::filesystem::directory_iterator entry(path, code), end; !code && entry != end;
       entry.increment(code)) {
    const std::string name = entry->path().filename().string();
    const std::string identity = DataFolder::kIdentityFile;
    if (name == identity) return false;
    const bool is_of_first_start = name == kLockFile || name == new_name(identity) ||
                                   name == copy_name(identity) || name == new_name(copy_name(identity)) ||
                                   name == kFoundingMarkFile || name == DataFolder::kSeenClusterFile ||
                                   name == new_name(DataFolder::kSeenClusterFile);
    foreign = foreign || (!is_of_first_start && name != kLostAndFound);
  }
  if (code) return system_error(code.value(), "cannot list folder", path);
  return foreign;
}

/// Checks the folder, or its nearest ancestor that exists.
Result<void> check_writable(const std::string& path, const char* what) {
  std::error_code code;
  auto folder = std::filesystem::absolute(path, code);
  while (folder.has_relative_path() && !std::filesystem::exists(folder, code)) folder = folder.parent_path();
  if (::eaccess((folder / ".").c_str(), W_OK) != 0) return system_error(errno, what, path);
  return {};
}

/// Makes a folder whose name is durable, unless it is there; likewise those above it.
Result<void> make_folder(const std::string& path) {
  std::error_code code;
  std::vector<std::filesystem::path> missing;
  for (auto folder = std::filesystem::absolute(path, code);
       !folder.empty() && !std::filesystem::is_directory(folder, code); folder = folder.parent_path()) {
    missing.push_back(folder);
  }
  for (auto folder = missing.rbegin(); folder != missing.rend(); ++folder) {
    std::filesystem::create_directory(*folder, code);
    if (code.value() == EEXIST) code = std::make_error_code(std::errc::not_a_directory);
    if (code) return system_error(code.value(), "cannot create folder", path);
    if (auto synced = sync_folder(folder->parent_path().string()); !synced) return synced;
  }
  return {};
}

/// 0 if it is invalid.
std::uint64_t parse_incarnation(std::string_view text) {
  std::uint64_t number = 0;
  const char* end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, number, 16);
  return read.ec == std::errc() && std::string_view(read.ptr, end) == "\n" ? number : 0;
}

/// Of a shard's folder, made where there is none.
Result<std::uint64_t> incarnation_of(const std::string& folder) {
  const std::string file = folder + "/" + DataFolder::kIncarnationFile;
  const auto found = read_protected(file, kIncarnationFormat);
  if (!found) return found.error();
  if (!found->text) {
    const std::uint64_t made = random_number() | 1;
    if (auto written = write_protected(file, incarnation_text(made)); !written) return written.error();
    return made;
  }
  const std::uint64_t number = parse_incarnation(*found->text);
  if (number == 0) return Error{Errc::corrupt, file + " is damaged, and has no intact copy"};
  return number;
}

Result<std::optional<std::string>> read_identity(const std::string& folder) {
  auto found = read_protected(folder + "/" + DataFolder::kIdentityFile, kIdentityFormat);
  if (!found) return found.error();
  return std::move(found->text);
}

std::string without_trailing_slashes(std::string path) {
  while (path.size() > 1 && path.back() == '/') path.pop_back();
  return path;
}

std::string text_of(const nlohmann::json& json, const char* name) {
  return json.contains(name) && json[name].is_string() ? json[name].get<std::string>() : "";
}

/// A JSON object of the format that this program knows.
Result<nlohmann::json> parse_identity(std::string_view text, const std::string& file) {
  auto json = nlohmann::json::parse(text, nullptr, false);
  if (!json.is_object() || !json.contains("format") || !json["format"].is_number_unsigned()) {
    return Error{Errc::corrupt, file + " cannot be parsed: it is damaged or was written by another program"};
  }
  if (json["format"].get<std::uint64_t>() != kFormat) {
    return Error{Errc::wrong_version, file + " has format " + json["format"].dump() +
                                          ", but this program supports format " + std::to_string(kFormat) +
                                          " only; start the version that wrote it"};
  }
  return json;
}

Result<std::string> node_in_identity(std::string_view text, const std::string& file) {
  const auto json = parse_identity(text, file);
  if (!json) return json.error();
  const std::string name = text_of(*json, "node");
  if (name.empty() || text_of(*json, "cluster").empty() || text_of(*json, "incarnation").empty()) {
    return Error{Errc::corrupt, file + " is damaged: the node, cluster or incarnation is missing"};
  }
  return name;
}

/// `as_is`: it need not be possible to write there.
Result<int> lock(const std::string& folder, bool as_is) {
  const std::string path = folder + "/" + kLockFile;
  int file = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0640);
  if (file < 0 && as_is && (errno == EROFS || errno == EACCES)) {
    file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  }
  if (file < 0) return system_error(errno, "cannot open", path);
  if (::flock(file, LOCK_EX | LOCK_NB) == 0) return file;
  const int code = errno;
  std::string pid(32, '\0');
  const ssize_t size = ::pread(file, pid.data(), pid.size(), 0);
  ::close(file);
  if (code != EWOULDBLOCK) return system_error(code, "cannot lock", path);
  pid.resize(size > 0 ? static_cast<std::size_t>(size) : 0);
  while (!pid.empty() && pid.back() == '\n') pid.pop_back();
  return Error{Errc::in_use, "the data folder " + folder + " is in use by " +
                                 (pid.empty() ? "another process" : "pid " + pid) + ": stop it first"};
}

}  // namespace

// It is written once.
const FileFormat kIdentityFormat{
    .is_valid = [](std::string_view text) { return node_in_identity(text, "").has_value(); },
    .is_rewrite = [](std::string_view, std::string_view) { return false; }};

// A new one is random, so about 15 of its 16 digits differ. The same digits in another order are damage.
const FileFormat kIncarnationFormat{
    .is_valid = [](std::string_view text) { return parse_incarnation(text) != 0; },
    .is_rewrite =
        [](std::string_view text, std::string_view before) {
          return differing_bytes(text, before) > 4 && !std::ranges::is_permutation(text, before);
        }};

std::string incarnation_text(std::uint64_t incarnation) { return to_hex(incarnation) + "\n"; }

std::uint64_t random_number() {
  std::uint64_t number = 0;
  DKV_ASSERT(::getrandom(&number, sizeof(number), 0) == static_cast<ssize_t>(sizeof(number)));
  return number;
}

Result<void> DataFolder::check(const std::string& wanted_path, const std::string& node,
                               std::optional<std::uint64_t> cluster_id) {
  const std::string path = without_trailing_slashes(wanted_path);
  if (std::error_code code; !std::filesystem::is_directory(path, code))
    return check_writable(path, "cannot create folder");
  const auto foreign = is_somebody_elses(path);
  if (!foreign) return foreign.error();
  if (*foreign) {
    return Error{
        Errc::in_use,
        "the folder " + path +
            " holds other files and no node.json: it is not a data folder; use an empty or new folder"};
  }
  const auto identity = read_identity(path);
  if (!identity) return identity.error();
  if (!*identity) return check_writable(path, "cannot write to folder");
  return DataFolder(path, -1).check_identity(**identity, node, cluster_id);
}

Result<DataFolder> DataFolder::take(const std::string& wanted_path, const std::string& node,
                                    std::uint64_t cluster_id) {
  const std::string path = without_trailing_slashes(wanted_path);
  if (auto usable = check(path, node, cluster_id); !usable) return usable.error();
  if (auto made = make_folder(path); !made) return made.error();
  const auto locked = lock(path, false);
  if (!locked) return locked.error();
  DataFolder folder(path, *locked);
  if (auto claimed = folder.claim(node, cluster_id); !claimed) return claimed.error();
  finish_deletions(path);
  folder.count_start();
  folder.tend_ballast();
  return folder;
}

/// A number that cannot be read, or written on a full disk, keeps nobody from serving.
void DataFolder::count_start() {
  const std::string file = path_ + "/" + kStartsFile;
  if (const auto text = read_small_file(file); text && *text) {
    std::from_chars((*text)->data(), (*text)->data() + (*text)->size(), crashes_);
  }
  (void)write_small_file(file, std::to_string(crashes_ + 1) + "\n");
}

void DataFolder::forget_crashes() { (void)write_small_file(path_ + "/" + kStartsFile, "0\n"); }

void DataFolder::tend_ballast() { adjust_ballast(lock_.get()); }

Result<void> DataFolder::claim(const std::string& node, std::uint64_t cluster_id) {
  const auto identity = read_identity(path_);
  if (!identity) return identity.error();
  const auto known =
      *identity ? check_identity(**identity, node, cluster_id) : write_identity(node, cluster_id);
  return known ? write_pid() : known;
}

/// The truncation frees the ballast, and any unreadable block. A full disk may still have no room afterwards,
/// but the lock works without a pid.
Result<void> DataFolder::write_pid() const {
  const std::string pid = std::to_string(::getpid()) + "\n";
  if (::ftruncate(lock_.get(), 0) != 0 ||
      (::pwrite(lock_.get(), pid.data(), pid.size(), 0) < 0 && errno != ENOSPC && errno != EDQUOT))
    return system_error(errno, "cannot write", path_ + "/" + kLockFile);
  return {};
}

bool DataFolder::is_taken(const std::string& path) {
  std::error_code code;
  return std::filesystem::exists(path + "/" + kIdentityFile, code);
}

Result<void> DataFolder::note_seen_cluster(const std::string& path) {
  if (auto made = make_folder(path); !made) return made;
  return write_small_file(path + "/" + kSeenClusterFile,
                          "While this file exists, the node does not form a cluster from --initial-hosts.\n");
}

bool DataFolder::has_seen_cluster(const std::string& path) {
  std::error_code code;
  return std::filesystem::exists(path + "/" + kSeenClusterFile, code);
}

Result<DataFolder> DataFolder::inspect(const std::string& wanted_path) {
  const std::string path = without_trailing_slashes(wanted_path);
  const std::string identity = path + "/" + kIdentityFile;
  if (struct stat about{}; ::stat(identity.c_str(), &about) != 0) {
    if (errno != ENOENT && errno != ENOTDIR) return system_error(errno, "cannot examine", identity);
    return Error{Errc::bad_request, path + " is not a data folder: there is no node.json in it"};
  }
  const auto locked = lock(path, true);
  if (!locked) return locked.error();
  DataFolder folder(path, *locked);
  // So that whoever is refused meanwhile is told by whom. Where nobody can write nobody will be.
  (void)folder.write_pid();
  return folder;
}

Result<void> DataFolder::check_identity(const std::string& text, const std::string& node,
                                        std::optional<std::uint64_t> cluster_id) {
  const std::string file = path_ + "/" + kIdentityFile;
  const auto json = parse_identity(text, file);
  if (!json) return json.error();
  const auto text_of = [&json](const char* name) { return dkv::text_of(*json, name); };
  if (text_of("node") != node) {
    return Error{Errc::in_use, "the data folder " + path_ + " belongs to node '" + text_of("node") +
                                   "', not to '" + node + "'; nothing was changed"};
  }
  if (cluster_id && text_of("cluster") != to_hex(*cluster_id)) {
    return Error{Errc::in_use, "the data folder " + path_ + " belongs to another cluster (" +
                                   text_of("cluster") + ", the given topology describes " +
                                   to_hex(*cluster_id) +
                                   "). The cluster name, node names, shards and keepers must match: use the "
                                   "original topology file or another folder; nothing was changed"};
  }
  incarnation_ = text_of("incarnation");
  if (incarnation_.empty()) return Error{Errc::corrupt, file + " is damaged: the incarnation is missing"};
  return {};
}

Result<void> DataFolder::write_identity(const std::string& node, std::uint64_t cluster_id) {
  incarnation_ = to_hex(random_number()) + to_hex(random_number());
  const nlohmann::ordered_json identity = {
      {"format", kFormat}, {"node", node}, {"cluster", to_hex(cluster_id)}, {"incarnation", incarnation_}};
  return write_protected(path_ + "/" + kIdentityFile, identity.dump(2) + "\n");
}

DataFolder::ShardFolder DataFolder::shard_paths(const std::string& shard_name) const {
  const std::string log = path_ + "/" + std::string(kShardPrefix) + shard_name;
  return {log, log + "/store"};
}

Result<std::string> DataFolder::set_aside(const std::string& shard_name, const char* prefix) const {
  return rename_aside(shard_paths(shard_name).log, prefix + shard_name);
}

Result<std::string> DataFolder::rename_aside(const std::string& folder, const std::string& stem) const {
  std::error_code code;
  for (int number = 1;; ++number) {
    const std::string to = path_ + "/" + stem + "-" + std::to_string(number);
    if (std::filesystem::exists(to, code)) continue;
    std::filesystem::rename(folder, to, code);
    if (code) return system_error(code.value(), "cannot rename", folder);
    if (auto synced = sync_folder(path_); !synced) return synced.error();
    return to;
  }
}

std::map<std::filesystem::path, std::string> DataFolder::former_copies() const {
  const std::string_view prefix = kFormerPrefix;
  std::map<std::filesystem::path, std::string> folders;
  std::error_code code;
  for (std::filesystem::directory_iterator entry(path_, code), end; !code && entry != end;
       entry.increment(code)) {
    const std::string name = entry->path().filename().string();
    const std::size_t dash = name.find_last_not_of("0123456789");
    if (name.starts_with(prefix) && dash > prefix.size() && dash + 1 < name.size() && name[dash] == '-')
      folders[entry->path()] = name.substr(prefix.size(), dash - prefix.size());
  }
  return folders;
}

Result<std::string> DataFolder::set_all_aside() const {
  auto names = shard_names();
  if (!names) return names.error();
  for (std::string& name : *names) name.insert(0, kShardPrefix);
  // The keeper's state goes last: after a crash it shows that the rest must go too.
  for (const char* file : {kTopologyFile, kFoundersFile})
    names->insert(names->end(), {file, copy_name(file)});
  names->emplace_back(kKeeperFolder);
  std::error_code code;
  const std::filesystem::path from = path_;
  std::filesystem::path to;
  for (int number = 1; to.empty() || std::filesystem::exists(to, code); ++number)
    to = from / ("split-" + std::to_string(number));
  if (auto made = make_folder(to); !made) return made.error();
  for (const std::string& name : *names) {
    std::filesystem::rename(from / name, to / name, code);
    if (code && code.value() != ENOENT) return system_error(code.value(), "cannot rename", from / name);
    if (auto synced = sync_folder(path_); !synced) return synced.error();
  }
  return to.string();
}

Result<std::string> DataFolder::keeper_folder() const {
  std::string folder = path_ + "/" + kKeeperFolder;
  if (auto made = make_folder(folder); !made) return made.error();
  return folder;
}

Result<DataFolder::ShardFolder> DataFolder::shard_folder(const std::string& shard_name) const {
  ShardFolder folder = shard_paths(shard_name);
  if (auto made = make_folder(folder.log); !made) return made.error();
  const auto incarnation = incarnation_of(folder.log);
  if (!incarnation) return incarnation.error();
  folder.incarnation = *incarnation;
  if (auto made = make_folder(folder.store); !made) return made.error();
  return folder;
}

Result<std::vector<std::string>> DataFolder::shard_names() const {
  std::error_code code;
  std::vector<std::string> names;
  for (std::filesystem::directory_iterator entry(path_, code), end; !code && entry != end;
       entry.increment(code)) {
    const std::string name = entry->path().filename().string();
    const bool is_folder = entry->is_directory(code);
    if (is_folder && name.starts_with(kShardPrefix)) names.push_back(name.substr(kShardPrefix.size()));
  }
  if (code) return system_error(code.value(), "cannot list folder", path_);
  std::sort(names.begin(), names.end());
  return names;
}

Result<std::string> DataFolder::node_name() const {
  const auto text = read_identity(path_);
  if (!text) return text.error();
  return node_in_identity(text->value_or(""), path_ + "/" + kIdentityFile);
}

}  // namespace dkv
