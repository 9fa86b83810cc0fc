// The temporary name of a file that will replace another by a rename.
#pragma once

#include <string>
#include <string_view>

namespace dkv {

inline constexpr const char* kNewNameSuffix = ".new";

inline std::string new_name(const std::string& path) { return path + kNewNameSuffix; }
inline bool is_new_name(std::string_view path) { return path.ends_with(kNewNameSuffix); }

}  // namespace dkv
