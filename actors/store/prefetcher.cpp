#include "actors/store/prefetcher.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

namespace {
// To prefetch from the store is to search it twice. That pays only when several waits overlap, and
// when the store does not fit into the processor's cache.
constexpr std::uint64_t kLeastPrefetchedStoreBytes = std::uint64_t{32} << 20;
constexpr std::size_t kFewestPrefetched = 4;

bool is_small_request(const rpc::Request& request) {
  return !request.operations.empty() && request.operations.size() < kFewestPrefetched;
}
}  // namespace

[[gnu::flatten]] bool Prefetcher::prepare(const rpc::Request& request, DiskWait& wait) {
  memtables_.bypass_cache(wait.has_waited());
  if (!ready_.empty() && is_small_request(request)) {
    const auto found = std::find(ready_.rbegin(), ready_.rend(), request.operations.front().key.data());
    if (found != ready_.rend()) {
      ready_.erase(found.base() - 1, ready_.end());
      return true;
    }
  }
  read_set_.clear();
  read_set_.add(request, reserved_);
  return prepare_store(fetch_from_memtables(), read_set_.check, wait);
}

bool Prefetcher::prepare(Keys records, Keys heads, DiskWait& wait, Store::Check check) {
  if (records.empty() && heads.empty()) return true;
  return prepare_store(memtables_.prefetch(records, heads, stored_), check, wait);
}

bool Prefetcher::prepare_store(std::size_t whole_records, Store::Check check, DiskWait& wait) {
  if (stored_.empty()) return true;
  Uncached missing;
  fetch_from_store(whole_records, check, disk_.may_wait(&wait) ? &missing : nullptr);
  return !await(std::move(missing), wait);
}

void Prefetcher::prefetch(std::span<const rpc::Request* const> requests) {
  ready_.clear();
  // While reads miss the page cache, most groups would be searched in vain.
  if (!is_store_large_ || disk_.is_loading()) return;
  read_set_.clear();
  for (const rpc::Request* request : requests) {
    if (!is_small_request(*request)) continue;
    read_set_.add(*request, reserved_);
    ready_.push_back(request->operations.front().key.data());
  }
  std::ranges::reverse(ready_);
  Uncached missing;
  fetch_from_store(fetch_from_memtables(), read_set_.check, &missing);
  if (!missing.empty() || missing.has_unchecked_values) ready_.clear();
}

/// Like Memtables::prefetch(), for the read set. Only its records tell which content types must be looked up.
std::size_t Prefetcher::fetch_from_memtables() {
  memtables_.active().prefetch_writes(read_set_.blind_puts);
  const std::size_t whole_records = memtables_.prefetch(read_set_.records, read_set_.heads, stored_);
  if (!read_set_.add_types(memtables_)) return whole_records;
  const auto fetch_with_types = [this] [[gnu::noinline]] {
    return memtables_.prefetch(read_set_.records, read_set_.heads, stored_);
  };
  return fetch_with_types();
}

void Prefetcher::fetch_from_store(std::size_t whole_records, Store::Check check, Uncached* missing) {
  if (stored_.empty()) return;
  if (missing != nullptr) {
    store_.prefetch(stored_, whole_records, missing, check);
  } else if (stored_.size() >= kFewestPrefetched && is_store_large_) {
    store_.prefetch(stored_);
  }
}

[[gnu::noinline]] bool Prefetcher::await(Uncached&& missing, DiskWait& wait) {
  if (missing.empty()) {
    disk_.read_ahead(std::move(missing));
    return false;
  }
  measures_.disk_waits.add();
  disk_.request(std::move(missing), wait);
  return true;
}

void Prefetcher::set_store_bytes(std::uint64_t bytes) {
  is_store_large_ = bytes >= kLeastPrefetchedStoreBytes;
  ready_.clear();
}

void Prefetcher::end_turn(Effects& out) {
  ready_.clear();
  disk_.end_turn(out);
}

}  // namespace dkv
