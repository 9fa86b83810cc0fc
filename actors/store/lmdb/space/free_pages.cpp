#include "actors/store/lmdb/space/free_pages.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <unistd.h>

#include "actors/store/lmdb/handles.hpp"

namespace dkv::lmdb {

namespace {

constexpr MDB_dbi kFreeListTree = 0;
constexpr std::uint64_t kLeadingMetaPages = 2;

/// The length of an entry of the free list, which is an array of words that starts with its length. 0 if the
/// entry has another shape.
std::size_t free_list_length(const MDB_val& list) {
  std::size_t length = 0;
  if (list.mv_size < sizeof length) return 0;
  std::memcpy(&length, list.mv_data, sizeof length);
  return length < list.mv_size / sizeof length ? length : 0;
}

}  // namespace

FreePages::FreePages(MDB_env* env, const Trees& trees) {
  const Transaction txn(env, MDB_RDONLY);
  MDB_envinfo info{};
  if (txn.code() != 0 || mdb_env_info(env, &info) != 0 || mdb_env_get_fd(env, &file_) != 0) return;
  for (const MDB_dbi tree : {kFreeListTree, trees.names, trees.meta, trees.records, trees.expiry}) {
    MDB_stat about{};
    if (mdb_stat(txn.get(), tree, &about) != 0) return;
    page_bytes_ = about.ms_psize;
    used_pages_ += about.ms_branch_pages + about.ms_leaf_pages + about.ms_overflow_pages;
  }
  all_pages_ = info.me_last_pgno + 1;
  const Cursor lists(txn.get(), kFreeListTree);
  MDB_val key{};
  MDB_val list{};
  while (lists.code() == 0 && mdb_cursor_get(lists.get(), &key, &list, MDB_NEXT) == 0) {
    std::size_t freed_by = SIZE_MAX;
    if (key.mv_size == sizeof freed_by) std::memcpy(&freed_by, key.mv_data, sizeof freed_by);
    const std::size_t length = free_list_length(list);
    if (freed_by >= info.me_last_txnid) {
      recent_pages_ += length;
    } else if (length > 0) {
      settled_.resize(settled_.size() + length);
      std::memcpy(&settled_[settled_.size() - length], to_view(list).substr(sizeof length).data(),
                  length * sizeof length);
    }
  }
}

Result<bool> FreePages::release() {
  // If the numbers do not add up, one of them is damaged, and no page is certain to be free.
  if (kLeadingMetaPages + used_pages_ + recent_pages_ + settled_.size() > all_pages_) return true;
  const auto offset_of = [&](std::uint64_t page) { return static_cast<off_t>(page * page_bytes_); };
  const off_t end = offset_of(all_pages_);
  bool has_released = ::lseek(file_, 0, SEEK_END) > end && ::ftruncate(file_, end) == 0;
  std::sort(settled_.begin(), settled_.end());
  // A part of the list that the disk could not read appears as zeros.
  if (!settled_.empty() && settled_.front() < kLeadingMetaPages) return true;
  for (std::size_t first = 0, next = 1; first < settled_.size(); first = next++) {
    while (next < settled_.size() && settled_[next] == settled_[next - 1] + 1) ++next;
    const off_t from = offset_of(settled_[first]);
    const off_t size = offset_of(next - first);
    if (::lseek(file_, from, SEEK_DATA) >= from + size) continue;  // it is a hole already
    if (::fallocate(file_, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, from, size) == 0) {
      has_released = true;
    } else if (errno == EOPNOTSUPP || errno == ENOSYS) {
      return false;
    }
  }
  // A journaling file system reuses the blocks only after its next commit.
  if (has_released && ::fsync(file_) != 0)
    return Error{Errc::io_error, failure("cannot sync data.mdb", errno).message};
  return true;
}

}  // namespace dkv::lmdb
