// The records of a restore point, as batches of puts.
//
// One chain may fill just one shard of the target. So several threads replay chains at once, which keeps
// several shards busy.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "gateway/recovery/backup/folder/folder_reader.hpp"
#include "gateway/recovery/backup/replay.hpp"
#include "messages/operation.hpp"

namespace dkv {

/// What the restore was about to do to a key. It is saved before the write, whose version is not known yet.
struct UndoNote {
  std::uint64_t time_ms = 0;             // Unix time, from which both TTLs run
  std::optional<std::uint64_t> wrote{};  // digest_of_write(); nothing for a delete
  std::uint64_t wrote_ttl_ms = 0;        // 0: none
  Position replaced{};                   // the version of the saved record; zero if the key was missing
};

/// Consecutive records of one chain.
struct RecordBatch {
  std::size_t chain = 0;            // index into RestorePoint::shards
  std::uint64_t first = 0;          // the number of the chain's records before this batch
  std::uint64_t count = 0;          // stays as it is when puts are removed
  bool was_written = false;         // by an earlier run
  std::vector<Operation> puts{};    // each requires that its key is missing
  std::vector<Operation> leased{};  // the puts of the keys that had a lease, with its TTL
  std::string bytes{};              // what they point into
  std::size_t skipped_bytes = 0;    // the part of `bytes` that does not count towards the rate limit
  std::map<std::string_view, UndoNote> undo_notes{};  // of an undo file, by key. Its `puts` include deletes
  /// For the keys that have their own restore point: its time, from which the TTL runs.
  std::map<std::string_view, std::uint64_t> point_times_ms{};

  /// Requires capacity in `bytes`, so that earlier views stay valid.
  Operation& add(const backup::RestoredRecord& record);
};

class BatchSource {
 public:
  /// A source hands out batches only while few exist. A batch must not outlive its source.
  using BatchPtr = std::shared_ptr<RecordBatch>;

  virtual ~BatchSource() = default;
  /// nullptr if there is none within `wait`.
  virtual Result<BatchPtr> take(std::chrono::milliseconds wait) = 0;
  /// Whether every batch has been taken.
  virtual bool is_finished() const = 0;
  /// Whether it has met the marker of an incomplete restore, which it leaves out.
  virtual bool has_met_marker() const { return false; }
  /// Takes all batches, until `visit` fails. Errors: also those of take().
  Result<void> for_each(const std::function<Result<void>(RecordBatch&)>& visit);

 protected:
  static constexpr std::size_t kBatchRecords = 512;
  static constexpr std::size_t kBatchBytes = std::size_t{128} << 10;
  /// Enough to hide the time of a commit. One more batch, of any size, may exceed it.
  static constexpr std::size_t kWindowBytes = std::size_t{8} << 20;
};

class RecordStream final : public BatchSource {
 public:
  /// `point_time_ms` is 0, unless the record has its own restore point.
  using TakeRecord = std::function<Result<void>(const backup::RestoredRecord&, std::uint64_t point_time_ms)>;
  /// Passes on the records of one chain, until `take` fails. The stream's threads call it.
  using ReadChain = std::function<Result<void>(std::size_t chain, const TakeRecord& take)>;

  /// `written`: for each chain, how many of its first records an earlier run has written. May be empty.
  RecordStream(backup::StoredPoint& point, std::string prefix, std::filesystem::path scratch_folder,
               std::vector<std::uint64_t> written = {});
  /// For records from elsewhere.
  RecordStream(std::size_t chains, ReadChain read, std::vector<std::uint64_t> written = {});
  ~RecordStream() override;
  RecordStream(const RecordStream&) = delete;
  RecordStream& operator=(const RecordStream&) = delete;

  /// Errors: those of the backup's files and of the scratch folder.
  Result<BatchPtr> take(std::chrono::milliseconds wait) override;
  /// False after an error.
  bool is_finished() const override;
  bool has_met_marker() const override { return has_met_marker_; }

 private:
  void read_chains();
  Result<void> read_chain(std::size_t chain);
  /// Waits for room. nullptr once the stream is closing.
  BatchPtr new_batch(std::size_t chain, std::uint64_t first, std::size_t capacity);
  void publish(BatchPtr batch);

  const ReadChain read_;
  std::vector<std::uint64_t> written_;
  std::atomic<std::size_t> next_chain_ = 0;
  std::atomic<bool> is_closing_ = false;
  std::atomic<bool> has_met_marker_ = false;
  mutable std::mutex mutex_;  // guards the fields below
  std::condition_variable has_room_;
  std::condition_variable has_news_;
  std::size_t held_bytes_ = 0;  // by all batches that exist
  std::size_t running_ = 0;
  std::optional<Error> failure_;
  std::deque<BatchPtr> ready_;
  std::vector<std::thread> readers_;
};

}  // namespace dkv
