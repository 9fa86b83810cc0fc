#include "actors/store/lmdb/loading/page_cache.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <climits>
#include <ctime>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <system_error>
#include <unistd.h>
#include <utility>

#include "actors/runtime/descriptor.hpp"

namespace dkv {

namespace {

// See the table in the header.
constexpr std::uint32_t kSampledTrustMs = 5000;
constexpr std::uint32_t kCalmAfterMs = 600'000;
constexpr std::uint32_t kColdPeriodMs = 1000;
constexpr long kColdMisses = 1000;
// A major fault shows that an answer was wrong, so it weighs more than a miss.
constexpr long kMissesPerFault = kColdMisses / 20;
// A batch uses so many old answers before it checks one. Each check that holds multiplies that.
constexpr std::size_t kFirstSkips = 7;
constexpr std::size_t kSkipGrowth = 8;
// 1 MiB, for 16 GiB of the file. Beyond that, chunks share entries.
constexpr std::uint64_t kMaxRememberedChunks = std::uint64_t{1} << 16;
// The kernel may cut a longer request for readahead short.
constexpr std::uint64_t kLoadPieceBytes = std::uint64_t{128} << 10;
// The most that one system call takes.
constexpr std::size_t kMaxTouchedPages = IOV_MAX;

class MappedFileLoader : public CachedFile {
 public:
  MappedFileLoader(char* map, int descriptor, int page_shift)
      : map_(map),
        file_(::fcntl(descriptor, F_DUPFD_CLOEXEC, 0)),
        page_bytes_(std::uint64_t{1} << page_shift) {}

  void start_loading(std::span<const ByteRange> ranges) override {
    for (const ByteRange& range : ranges) {
      for (std::uint64_t done = 0; done < range.size; done += kLoadPieceBytes) {
        ::posix_fadvise(file_.get(), static_cast<off_t>(range.offset + done),
                        static_cast<off_t>(std::min(kLoadPieceBytes, range.size - done)),
                        POSIX_FADV_WILLNEED);
      }
    }
  }

  bool finish_loading(std::span<const ByteRange> ranges) override {
    std::vector<iovec> pages;
    for (const ByteRange& range : ranges) {
      for (std::uint64_t at = range.offset / page_bytes_ * page_bytes_; at < range.offset + range.size;
           at += page_bytes_)
        pages.push_back({map_ + at, 1});
    }
    for (std::span<const iovec> left = pages; !left.empty();) {
      const auto some = left.first(std::min(left.size(), kMaxTouchedPages));
      if (!touch(some) && !read_from_file(some)) return false;
      left = left.subspan(some.size());
    }
    return true;
  }

 private:
  /// Reads a byte of each page through the map. That spares the main thread a minor fault, and in a virtual
  /// machine perhaps the hypervisor's too. The call reports errors instead of raising signals, so it is safe
  /// for an address that is no longer the file's.
  static bool touch(std::span<const iovec> pages) {
    std::array<char, kMaxTouchedPages> bytes{};
    const iovec into{bytes.data(), pages.size()};
    return ::process_vm_readv(::getpid(), &into, 1, pages.data(), pages.size(), 0) == std::ssize(pages);
  }

  bool read_from_file(std::span<const iovec> pages) const {
    for (const iovec& page : pages) {
      char byte = 0;
      if (::pread(file_.get(), &byte, 1, static_cast<char*>(page.iov_base) - map_) != 1)
        return was_replaced();
    }
    return true;
  }

  /// A compaction truncates the old file. The read then simply starts again on the new one.
  bool was_replaced() const {
    struct stat about {};
    return ::fstat(file_.get(), &about) == 0 && about.st_nlink == 0;
  }

  char* const map_;
  const Descriptor file_;
  const std::uint64_t page_bytes_;
};

}  // namespace

long major_faults_of_thread() {
  rusage usage{};
  ::getrusage(RUSAGE_THREAD, &usage);
  return usage.ru_majflt;
}

Result<void> check_mincore() {
  // An empty range is valid, so only a filter or the kernel's configuration refuses it.
  unsigned char state = 0;
  const auto page_bytes = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
  if (::mincore(&state - reinterpret_cast<std::uintptr_t>(&state) % page_bytes, 0, &state) == 0) return {};
  return Error{Errc::io_error, "the system call mincore fails (" + std::generic_category().message(errno) +
                                   "), so each read from disk blocks the whole node. Allow it in the "
                                   "system call filter of the service or container"};
}

PageCache::PageCache(std::span<char> map, int descriptor)
    : map_(map),
      descriptor_(descriptor),
      page_shift_(std::countr_zero(static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE)))) {}

void PageCache::begin_batch() {
  timespec time{};
  ::clock_gettime(CLOCK_MONOTONIC_COARSE, &time);
  begin_batch(static_cast<std::uint32_t>(std::int64_t{time.tv_sec} * 1000 + time.tv_nsec / 1'000'000));
}

void PageCache::begin_batch(std::uint32_t now_ms) {
  // One system call per tick of the clock. A long wait always spans a tick.
  if (std::exchange(now_ms_, now_ms) != now_ms || !faults_) {
    const long faults = major_faults_of_thread();
    const long waits = faults - std::exchange(faults_, faults).value_or(faults);
    if (waits > 0) note_misses(waits * kMissesPerFault);
  }
  if (!is_calm_ && now_ms_ - missed_ms_ >= kCalmAfterMs) {
    is_calm_ = true;
    chunks_.assign(chunks_.size(), {});  // some answers may be older than the evictions
  }
  is_cold_ = is_cold_ && now_ms_ - cold_ms_ < kColdPeriodMs;
  skips_left_ = skips_ = is_cold_ ? 0 : kFirstSkips;
}

bool PageCache::may_skip_check(const Chunk& chunk) {
  if (!is_calm_ && now_ms_ - chunk.asked_ms > kSampledTrustMs) return false;
  if (skips_left_ == 0) {
    skips_left_ = skips_ *= kSkipGrowth;
    return false;
  }
  --skips_left_;
  return true;
}

void PageCache::note_misses(long count) {
  is_calm_ = false;
  missed_ms_ = now_ms_;
  skips_left_ = skips_ = 0;
  if (now_ms_ - counted_ms_ >= kColdPeriodMs) {
    counted_ms_ = now_ms_;
    misses_ = 0;
  }
  if ((misses_ += count) < kColdMisses) return;
  is_cold_ = true;
  cold_ms_ = now_ms_;
}

/// While the file is cold, the answers for a page's neighbors would expire unused. So it asks for one page.
bool PageCache::ask_kernel(std::uint64_t page) {
  const std::uint64_t number = page / kChunkPages;
  if (number >= chunks_.size() && chunks_.size() < kMaxRememberedChunks)
    chunks_.assign(std::min(std::bit_ceil(number + 1), kMaxRememberedChunks), {});
  Chunk& chunk = chunks_[number & (chunks_.size() - 1)];
  const std::uint64_t cached_before = chunk.covers(page) ? chunk.cached : 0;
  if (!chunk.covers(page) || !is_fresh(chunk)) chunk = {0, static_cast<std::uint32_t>(number), now_ms_};
  const std::uint64_t place = page % kChunkPages;
  chunk.cached |= is_cold_ ? cached_among(page, 1) << place : cached_among(page - place, kChunkPages);
  if (!chunk.has(page)) {
    // A request finds the page again that its group has just missed.
    note_misses(std::exchange(missed_page_, page) != page ? 1 : 0);
  } else if (!is_cold_ && (cached_before & ~chunk.cached) != 0) {
    note_misses(1);
  }
  return chunk.has(page);
}

/// A bit per page. Pages that the kernel cannot tell about count as cached.
std::uint64_t PageCache::cached_among(std::uint64_t first_page, std::uint64_t pages) const {
  const std::uint64_t start = first_page << page_shift_;
  const std::uint64_t all = ~std::uint64_t{0} >> (kChunkPages - pages);
  std::array<unsigned char, kChunkPages> states{};
  if (start >= map_.size() ||
      ::mincore(&map_[start], std::min(pages << page_shift_, map_.size() - start), states.data()) != 0)
    return all;
  std::uint64_t cached = 0;
  for (std::uint64_t i = 0; i < pages; ++i) cached |= std::uint64_t{states[i] & 1U} << i;
  return cached;
}

const std::shared_ptr<CachedFile>& PageCache::file() {
  if (!file_) file_ = std::make_shared<MappedFileLoader>(map_.data(), descriptor_, page_shift_);
  return file_;
}

}  // namespace dkv
