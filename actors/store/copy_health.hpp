// What is known about damage to one copy of a shard, and how far its repair has come. The member and its node
// share it, from any thread. It outlives changes of role, and a rebuilt copy gets a new one.
// actors/member/README.md describes the protocol.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

namespace dkv {

class DiskFaults;

class CopyHealth {
 public:
  struct State {
    std::string damage{};         // the first that was found, as one printable line; empty: none
    bool needs_marker = false;    // a restart might not find the damage again
    bool wants_rebuild = false;   // because of damage, for a snapshot, or because an operator has asked
    bool is_released = false;     // the member has given the copy up for good, so the node must rebuild it
    bool is_in_sync = false;      // the register trusts this folder
    bool is_history_cut = false;  // the shard may have lost writes that the node's earlier folders hold
    bool is_salvaged = false;  // and has not led since. Its log claims to be the longest, whatever it lacks
    bool keeps_files = false;  // once released, they are for an operator to delete
    bool discards_old_files = false;  // D8: the files that wait for the new copy must go now
  };

  /// Why the node cannot rebuild the copy now.
  struct Obstacle {
    std::string text{};        // empty: it can
    bool lacks_space = false;  // for a second copy
    std::string advice{};      // a sentence; empty if it lacks space
    bool operator==(const Obstacle&) const = default;
  };

  /// `wake` is called when the node has something to do. It must not wait.
  explicit CopyHealth(std::function<void()> wake = {});

  // For the member.

  /// Only the first damage is kept.
  void note_damage(std::string_view what, bool needs_marker = true);
  bool is_damaged() const { return is_damaged_; }
  std::string damage() const;
  /// The damage may be only a read error that passes (D10). poll() then asks for no rebuild.
  bool is_in_doubt() const;
  DiskFaults& faults() const { return *faults_; }
  void set_wants_rebuild(bool wants);
  /// Nothing until the node has looked.
  std::optional<Obstacle> obstacle() const;
  /// Files of an earlier copy wait until this one is in sync.
  bool has_old_files() const { return has_old_files_; }
  /// With `discards_files`, the node deletes them instead of setting them aside.
  void release(bool keeps_files = false, bool discards_files = false);
  void discard_old_files();
  void set_standing(bool is_in_sync, bool is_history_cut);

  // For both.

  void set_salvaged(bool is_salvaged);
  bool is_salvaged() const;

  // For the node.

  /// Before the copy's actors start.
  void set_faults(std::shared_ptr<DiskFaults> faults) { faults_ = std::move(faults); }
  /// Clears is_history_cut, which otherwise stays set.
  State poll();
  void set_obstacle(Obstacle obstacle);
  void set_has_old_files(bool has_old_files) { has_old_files_ = has_old_files; }

 private:
  template <class Change>
  void change_and_wake(Change change);

  std::function<void()> wake_;
  std::shared_ptr<DiskFaults> faults_;
  std::atomic<bool> follows_failed_read_ = false;
  std::atomic<bool> is_damaged_ = false;  // read on every turn, so without the mutex
  std::atomic<bool> has_old_files_ = false;
  mutable std::mutex mutex_;
  State state_;
  std::optional<Obstacle> obstacle_;
};

}  // namespace dkv
