// An LMDB environment that stays usable: it grows its map when that is full, reopens after an I/O error, and
// tracks disk space. It knows nothing about records. One thread reads while another writes.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <lmdb.h>
#include <mutex>
#include <string>

#include "messages/result.hpp"

namespace dkv::lmdb {

class Environment {
 public:
  /// Runs after every open, while nobody reads. Handles and addresses from earlier opens are invalid by then.
  using OnOpen = std::function<Result<void>()>;

  /// `folder` must exist. `min_map_bytes` is the address space to reserve; 0 picks a share of the process's.
  Environment(std::string folder, std::size_t min_map_bytes, OnOpen on_open);
  ~Environment() { close(); }
  Environment(const Environment&) = delete;
  Environment& operator=(const Environment&) = delete;

  /// Call once. Errors: io_error, disk_full, and those of OnOpen.
  Result<void> open();

  // The reader's thread.

  /// The read transaction of the current batch, started if necessary. Errors: io_error.
  Result<MDB_txn*> read() { return reader_live_ ? Result<MDB_txn*>(reader_) : begin_reading(); }
  /// Ends the batch. Until then the writer can neither grow the map nor reopen.
  void end_reading();
  /// See Store::room().
  std::uint64_t room() const;
  /// See Store::reusable_bytes().
  std::uint64_t reusable_bytes() const { return free_bytes_; }

  // The writer's thread.

  /// Runs `write`, and repeats it with a larger map if it fails through write_failure() for lack of one.
  /// Errors: those of `write`; unavailable if the environment broke and cannot be reopened.
  Result<void> attempt(const std::function<Result<void>()>& write);
  /// The Error for the result `code` of a write inside attempt().
  Error write_failure(const std::string& what, int code);
  /// How many bytes one transaction may dirty, given the free disk space.
  std::uint64_t transaction_room() const;
  std::size_t page_bytes() const { return page_bytes_; }
  /// Null after a failed reopen. attempt() and exchange() may change it.
  MDB_env* get() const { return env_; }
  const std::string& folder() const { return path_; }
  /// Swaps the open files with `other`, which has no reader, between two batches. The folders stay. False if
  /// the reader's batch does not end soon. Errors: those of OnOpen. Only true changes anything.
  Result<bool> exchange(Environment& other);
  /// Errors: unavailable, and then get() is null until attempt() succeeds.
  Result<void> reopen();

 private:
  Result<void> open_files();
  void close();
  bool grow_map();
  void count_free_pages();
  Result<MDB_txn*> begin_reading();

  const std::string path_;
  const OnOpen on_open_;
  std::size_t map_bytes_;  // address space, not disk
  std::size_t page_bytes_ = 0;
  bool map_is_full_ = false;   // why the last write failed
  MDB_env* env_ = nullptr;     // null if reopening failed
  MDB_txn* reader_ = nullptr;  // reset between batches
  std::mutex mutex_;           // guards the next two; only the reader changes the first
  bool reader_live_ = false;
  bool holds_reader_ = false;  // the reader must not start another batch
  std::condition_variable changed_;
  std::atomic<std::uint64_t> free_bytes_{0};  // inside the file; counted only when the disk is nearly full
};

}  // namespace dkv::lmdb
