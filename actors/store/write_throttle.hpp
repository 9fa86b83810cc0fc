// Slows and then stops the writes to a ShardCopy whose memtables fill faster than checkpoints empty them.
#pragma once

#include "actors/store/copy_room.hpp"

namespace dkv {

class WriteThrottle {
 public:
  /// The arguments must outlive it.
  WriteThrottle(const Memtables& memtables, const Checkpoints& checkpoints, const CopyRoom& room,
                const CopyOptions& options)
      : memtables_(memtables), checkpoints_(checkpoints), room_(room), options_(options) {}

  /// No more writes fit before a checkpoint ends.
  bool is_full() const;
  /// That, and checkpoints fail because of damage. Reads still work.
  bool is_full_for_good() const { return checkpoints_.failures().last.code == Errc::corrupt && is_full(); }
  /// The memtables exceed the copy's share, and a checkpoint is about to make room.
  bool awaits_memory() const {
    return memtables_.unwritten_bytes() >= options_.share->unwritten.bytes() &&
           checkpoints_.failures().retry_at == kNever;
  }
  /// When to answer a write that has just been applied; a time in the past means at once. During a checkpoint
  /// it is late enough that writers who wait for their answers leave room until its end.
  TimePoint answer_at() const;
  /// Updates what the copy takes from MemoryShare::overdraft.
  void charge_overdraft();

 private:
  double room_taken() const;

  const Memtables& memtables_;
  const Checkpoints& checkpoints_;
  const CopyRoom& room_;
  const CopyOptions& options_;
  Reservation overdraft_{options_.share->overdraft};
};

}  // namespace dkv
