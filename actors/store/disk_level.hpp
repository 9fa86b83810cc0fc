// How full a store's disk is, and how much of it is kept in reserve.
#pragma once

#include <algorithm>
#include <cstdint>

namespace dkv {

/// With less room, stores release their free pages, and copies checkpoint early.
inline constexpr std::uint64_t kScarceRoomBytes = std::uint64_t{128} << 20;

/// The default is a disk of unknown size.
struct DiskLevel {
  /// For deletes, expiry, lease renewals and checkpoints: the smaller of this size and this part of the disk.
  static constexpr std::uint64_t kMostReservedBytes = std::uint64_t{64} << 20;
  static constexpr std::uint64_t kReservedShare = 16;
  /// No write that adds data may count on this part of the reserve.
  static constexpr std::uint64_t kUntouchedShare = 8;

  std::uint64_t room = UINT64_MAX;    // free space above the reserve
  std::uint64_t usable = UINT64_MAX;  // free space above the untouched part
  std::uint64_t reserve = 0;
  bool can_punch = true;  // holes, so that deletes return space to the file system

  /// With less room, the disk of an in-sync copy counts as low. It is a quarter of a small disk.
  static constexpr std::uint64_t low_room(std::uint64_t reserve) {
    return std::min(kScarceRoomBytes, 4 * reserve);
  }

  static constexpr DiskLevel of(std::uint64_t free_bytes, std::uint64_t disk_bytes) {
    const std::uint64_t reserve = std::min(kMostReservedBytes, disk_bytes / kReservedShare);
    return {free_bytes - std::min(free_bytes, reserve),
            free_bytes - std::min(free_bytes, reserve / kUntouchedShare), reserve};
  }
};

}  // namespace dkv
