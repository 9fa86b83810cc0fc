#include "gateway/recovery/backup/folder/needed_files.hpp"

#include <algorithm>
#include <system_error>

#include "gateway/recovery/backup/folder/layout.hpp"

namespace dkv::backup {

void NeededFiles::follow(const Manifest& manifest, std::span<const PointInfo> points) {
  const std::map<std::string, Stamp> earlier = std::exchange(shared_, {});
  for (const std::string& name : manifest.shared_files())
    shared_[name] = earlier.contains(name) ? earlier.at(name) : stamp_of(name);
  const std::uint64_t first = manifest.first_needed().number;
  while (!points_.empty() && points_.front().first.number < first) points_.pop_front();
  const std::uint64_t first_new = points_.empty() ? first : points_.back().first.number + 1;
  auto point = std::partition_point(points.begin(), points.end(),
                                    [&](const PointInfo& one) { return one.number < first_new; });
  for (; point != points.end(); ++point) points_.emplace_back(*point, stamp_of(point_file(*point)));
}

bool NeededFiles::have_changed(std::size_t max_points) {
  const auto differs = [&](const std::string& name, const Stamp& stamp) {
    return !stamp || stamp_of(name) != stamp;
  };
  for (std::size_t left = std::min(max_points, points_.size()); left > 0; --left) {
    next_ = (next_ + 1) % points_.size();
    if (differs(point_file(points_[next_].first), points_[next_].second)) return true;
  }
  return std::any_of(shared_.begin(), shared_.end(),
                     [&](const auto& file) { return differs(file.first, file.second); });
}

NeededFiles::Stamp NeededFiles::stamp_of(const std::string& name) const {
  std::error_code no_size;
  std::error_code no_time;
  const std::pair stamp(std::filesystem::file_size(folder_ / name, no_size),
                        std::filesystem::last_write_time(folder_ / name, no_time));
  return no_size || no_time ? Stamp() : stamp;
}

}  // namespace dkv::backup
