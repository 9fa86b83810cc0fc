#pragma once

#include <string>
#include <vector>

namespace dkv {

/// `line` cut in two at every position, with the parts swapped. Its newline either stays last, or moves.
inline std::vector<std::string> with_swapped_parts(const std::string& line) {
  std::vector<std::string> all;
  for (const std::size_t end : {line.size() - 1, line.size()}) {
    for (std::size_t middle = 1; middle < end; ++middle) {
      all.push_back(line.substr(middle, end - middle) + line.substr(0, middle) + line.substr(end));
    }
  }
  return all;
}

}  // namespace dkv
