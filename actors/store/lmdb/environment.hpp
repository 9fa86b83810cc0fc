// An LMDB environment that stays usable: it grows its map when that is full, reopens after an I/O error, and
// tracks disk space. It checks its file before LMDB opens it. One thread reads while another writes.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <lmdb.h>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "actors/store/disk_level.hpp"
#include "actors/store/lmdb/checks/free_list_check.hpp"
#include "actors/store/lmdb/compression/record_encoder.hpp"
#include "actors/store/lmdb/format/commit_view.hpp"
#include "messages/result.hpp"

namespace dkv::lmdb {

class Environment {
 public:
  /// Runs in the write transaction that opens the trees, while nobody reads. Handles and addresses from
  /// earlier opens are invalid by then.
  using OnOpen = std::function<Result<void>(MDB_txn* txn)>;

  /// `folder` must exist. `min_map_bytes` is the address space to reserve; 0 picks a share of the process's.
  Environment(std::string folder, const lmdb_layout::Library& library, std::size_t min_map_bytes,
              OnOpen on_open);
  ~Environment() {
    end_reading();
    close();
  }

  /// Call once. Errors: io_error, disk_full, corrupt, and those of OnOpen.
  Result<void> open();
  /// For the writer, and for the reader during a batch.
  const Trees& trees() const { return trees_; }

  /// See Store::enable_head_checksums(). Any thread.
  void enable_head_checksums() { writes_head_checksums_ = true; }
  bool writes_head_checksums() const { return writes_head_checksums_; }
  /// See Store::set_compression(). Any thread.
  void set_compression(bool is_on) { compresses_ = is_on; }
  bool compresses() const { return compresses_; }

  // The reader's thread.

  /// What the current batch sees, which starts if necessary. Errors: those of a failed reopen.
  Result<const CommitView*> read() {
    return reading_ ? Result<const CommitView*>(reading_.get()) : begin_reading();
  }
  /// During a batch.
  PageCache& reader_cache() { return reader_cache_; }
  /// Ends the batch. Until then the writer can neither grow the map nor reopen.
  void end_reading();
  /// See Store::room().
  std::uint64_t room() const { return disk_level().room; }
  DiskLevel disk_level() const;
  /// See Store::reusable_bytes().
  std::uint64_t reusable_bytes() const;

  // The writer's thread.

  /// Runs `write`, and repeats it with a larger map if it fails through write_failure() for lack of one.
  /// Errors: those of `write`; unavailable if the environment broke and cannot be reopened.
  Result<void> attempt(const std::function<Result<void>()>& write);
  /// Checks the last commit, and shows it to the reader from its next batch on. Errors: corrupt, io_error.
  Result<void> refresh();
  /// Null if get() is.
  const std::shared_ptr<const CommitView>& latest() const { return latest_; }
  /// For the records that are written next. Requires latest().
  RecordEncoder encoder() const;
  /// Brings the dictionary's second copy up to date, if the disk allows it.
  void copy_dictionary() const;
  /// The Error for the result `code` of a write inside attempt().
  Error write_failure(const std::string& what, int code);
  /// How many bytes one transaction may dirty, given the free disk space.
  std::uint64_t transaction_room() const;
  /// How many bytes of values the file can take, if a little disk space is to remain for the logs.
  std::uint64_t value_room() const;
  /// Whether the disk has less than kScarceRoomBytes of room, without the free pages.
  bool is_room_scarce() const;
  /// See StoreSpace. Not inside attempt(). It may commit one that changes nothing.
  Result<void> release_free_pages();
  /// How much disk space is free, with the reserve.
  std::uint64_t free_disk_bytes() const;
  /// False once the file system has refused to punch a hole.
  bool can_punch() const { return can_punch_; }
  /// The list of free pages has passed its check, and no damage has been found since.
  bool has_sound_free_list() const { return !keeps_free_pages_ && free_list_.is_complete(); }
  /// The file is damaged, so its list of free pages may be wrong.
  void keep_free_pages() { keeps_free_pages_ = true; }
  std::size_t page_bytes() const { return page_bytes_; }
  /// Null after a failed reopen. attempt() and exchange() may change it.
  MDB_env* get() const { return env_; }
  const std::string& folder() const { return path_; }
  /// Swaps the open files with `other`, which has no reader, between two batches. The folders stay. False if
  /// the reader's batch does not end soon; then nothing has changed.
  bool exchange(Environment& other);
  /// Errors: unavailable or corrupt, and then get() is null until attempt() succeeds.
  Result<void> reopen();

 private:
  Result<void> open_trees();
  Result<void> open_files();
  void close();
  bool grow_map();
  void count_free_pages();
  Result<void> check_free_list();
  Result<void> commit_nothing();
  bool await_reader();
  Result<const CommitView*> begin_reading();

  const std::string path_;
  const lmdb_layout::Library library_;
  const OnOpen on_open_;
  std::size_t map_bytes_;  // address space, not disk
  std::size_t page_bytes_ = 0;
  bool map_is_full_ = false;  // why the last write failed
  MDB_env* env_ = nullptr;    // null if reopening failed
  Trees trees_;
  PageCache reader_cache_ = trees_.map.page_cache();
  std::mutex mutex_;                           // guards changes of the next four
  std::shared_ptr<const CommitView> reading_;  // during a batch; only the reader changes it
  std::shared_ptr<const CommitView> latest_;
  Error closed_by_{Errc::io_error, "store: data.mdb is not open after an error"};
  bool holds_reader_ = false;  // the reader must not start another batch
  std::condition_variable changed_;
  std::atomic<std::uint64_t> free_bytes_{0};  // inside the file; counted only when the disk is nearly full
  std::atomic<bool> can_punch_{lmdb_layout::is_known(library_)};  // until the file system refuses
  std::weak_ptr<const CommitView> released_;                      // whose free pages are holes
  bool keeps_free_pages_ = false;
  std::atomic<bool> writes_head_checksums_{false};
  std::atomic<bool> compresses_{false};
  FreeListCheck free_list_;
  std::optional<Error> free_list_damage_;  // any write could overwrite a live page
};

}  // namespace dkv::lmdb
