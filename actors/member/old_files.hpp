// What happens to the files of a replaced copy that wait for the new one (D5, D8). A node and the simulator
// both ask here.
#pragma once

#include <cstdint>

#include "actors/store/copy_health.hpp"

namespace dkv {

enum class OldFiles : std::uint8_t {
  wait,
  keep,        ///< for an operator
  replaced,    ///< delete them: the new copy is in sync
  in_the_way,  ///< delete them: the new copy needs the space
};

inline OldFiles judge_old_files(const CopyHealth::State& new_copy) {
  if (new_copy.is_history_cut) return OldFiles::keep;
  if (new_copy.is_in_sync && new_copy.damage.empty()) return OldFiles::replaced;
  return new_copy.discards_old_files ? OldFiles::in_the_way : OldFiles::wait;
}

}  // namespace dkv
