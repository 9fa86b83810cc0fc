// Brings keys of a serving cluster back to an earlier state, for `restore --prefix` and `undo`. It keeps no
// state between runs: a second run finds the keys that the first has written.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/cli/data/key_group.hpp"
#include "gateway/cli/restore/key_comparison.hpp"
#include "gateway/cli/restore/record_writer.hpp"
#include "gateway/cli/restore/restore_check.hpp"
#include "gateway/cli/restore/rollback_plan.hpp"
#include "gateway/cli/restore/undo_file.hpp"

namespace dkv::cli {

/// A restore point, or an undo file.
class EarlierState {
 public:
  virtual ~EarlierState() = default;
  /// Reads it from the start. Only one reading exists at a time.
  virtual Result<std::unique_ptr<BatchSource>> read() = 0;
  /// As compare_batch().
  virtual Result<void> compare(RecordBatch& batch, const TakeComparedKey& take) = 0;
  /// A key was not written, because a client has changed it.
  virtual void note_kept(std::string_view /*key*/) {}
};

struct RestoreTally {
  KeyGroup missing;
  KeyGroup differing;
  KeyGroup equal;
  KeyGroup leased;                      // in the backup or in the cluster, when the keys were last compared
  Result<KeyGroup> extra = KeyGroup{};  // only the cluster has them
  KeyGroup extra_leased;
  KeyGroup changed;  // of an undo: since the restore, as the preview has found
  KeyGroup kept;     // not written because of a client's change
  WriteCounts written;
};

/// Call its functions in this order.
class LiveRestore {
 public:
  /// Both must outlive it.
  LiveRestore(const RestoreJob& job, EarlierState& earlier) : job_(job), earlier_(earlier) {}

  /// The preview. `expected_keys` is for the progress line, and may be 0.
  Result<void> compare_keys(std::uint64_t expected_keys);
  /// Optional. Errors: those of a scan, but only with --exact.
  Result<void> find_extra_keys(const Topology& target);
  /// Chooses the place of the undo file. Errors: bad_request if the user has chosen it, or records could be
  /// lost.
  Result<void> prepare_undo(bool has_work);
  /// Asks the user, unless --yes is given. Errors: bad_request.
  Result<void> confirm(const Topology& target) const;
  Result<void> write_keys();

  RestoreCheck& check() { return check_; }
  RestoreForecast& forecast() { return forecast_; }
  const RestoreTally& tally() const { return tally_; }
  /// The preview's lines on missing and differing keys. Each starts with a newline.
  std::string describe_puts() const;
  /// What was written, in one line.
  std::string describe_result() const;
  Json undo_json() const { return undo_.to_json(); }
  const std::string& undo_id() const { return undo_.id(); }

 private:
  using State = ComparedKey::State;

  bool needs_write(State state) const;
  void count_key(const ComparedKey& key);
  Result<void> plan_key(ComparedKey key);
  Result<void> write_pass(WritePass pass, ProgressMeter& meter);
  Result<void> narrow_to_pass(WritePass pass, RecordBatch& batch);
  Result<void> choose_write(ComparedKey key, std::vector<Operation>& writes);
  bool has_just_expired(const ComparedKey& key) const;
  void keep(std::string_view key);

  const RestoreJob& job_;
  const RestoreSettings& settings_ = job_.settings;
  EarlierState& earlier_;
  RestoreForecast forecast_;
  RestoreTally tally_;
  RestoreCheck check_{job_};
  UndoFile undo_{job_};
  RollbackPlan plan_{job_, undo_, forecast_.space};
  std::set<WritePass> passes_;  // that have planned writes
};

}  // namespace dkv::cli
