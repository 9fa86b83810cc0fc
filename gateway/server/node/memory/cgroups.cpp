#include "gateway/server/node/memory/cgroups.hpp"

#include <fstream>
#include <optional>
#include <sstream>

namespace dkv {

namespace {

bool lists_controller(const std::string& comma_separated, const std::string& controller) {
  return ("," + comma_separated + ",").find("," + controller + ",") != std::string::npos;
}

/// A line of /proc/self/cgroup is ID:CONTROLLERS:PATH. That of cgroup v2 names no controllers.
std::optional<std::filesystem::path> own_cgroup(const std::filesystem::path& root,
                                                const std::string& controller, bool is_v2) {
  std::ifstream file(root / "proc/self/cgroup");
  std::string id;
  std::string controllers;
  std::string path;
  while (std::getline(file, id, ':') && std::getline(file, controllers, ':') && std::getline(file, path)) {
    if (is_v2 ? controllers.empty() : lists_controller(controllers, controller)) return path;
  }
  return std::nullopt;
}

/// In /proc/self/mountinfo, a space or a backslash is a backslash and three octal digits.
std::string unescape_mount_path(std::string path) {
  for (std::size_t at = path.find('\\'); at != std::string::npos && at + 4 <= path.size();
       at = path.find('\\', at + 1)) {
    path.replace(at, 4, 1, static_cast<char>(std::stoi(path.substr(at + 1, 3), nullptr, 8)));
  }
  return path;
}

/// `line` is from /proc/self/mountinfo: ID PARENT DEVICE TOP MOUNT_POINT ... - TYPE SOURCE OPTIONS. In a
/// container, TOP may be the container's own cgroup.
std::vector<std::filesystem::path> cgroups_in_mount(const std::filesystem::path& root,
                                                    const std::string& controller, const std::string& line) {
  std::istringstream fields(line);
  std::string skipped;
  std::string top;
  std::string mount_point;
  std::string type;
  std::string options;
  fields >> skipped >> skipped >> skipped >> top >> mount_point;
  while (fields >> skipped && skipped != "-") continue;
  fields >> type >> skipped >> options;
  if (type != "cgroup2" && (type != "cgroup" || !lists_controller(options, controller))) return {};
  const auto own = own_cgroup(root, controller, type == "cgroup2");
  if (!own) return {};
  std::vector folders{root / std::filesystem::path(unescape_mount_path(mount_point)).relative_path()};
  for (const std::filesystem::path& name : own->lexically_relative(unescape_mount_path(top))) {
    if (name == "..") return {};  // the mount shows other cgroups
    if (name != ".") folders.push_back(folders.back() / name);
  }
  return folders;
}

}  // namespace

std::vector<std::filesystem::path> cgroup_folders(const std::string& controller,
                                                  const std::filesystem::path& root) {
  std::vector<std::filesystem::path> folders;
  std::ifstream mounts(root / "proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    const auto more = cgroups_in_mount(root, controller, line);
    folders.insert(folders.end(), more.begin(), more.end());
  }
  return folders;
}

}  // namespace dkv
