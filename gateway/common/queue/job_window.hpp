// What one node knows of the free jobs at the head of a queue. Scans fill it, and a watch keeps it current.
//
// It may list a job that is no longer free, which costs a lost claim. It must not miss one. So each folder
// has a mark: all free jobs before the mark are listed, and whatever may have freed a job lowers it.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gateway/common/queue/job_scan.hpp"
#include "messages/watch.hpp"

namespace dkv::jobs {

using Time = std::chrono::steady_clock::time_point;

struct Moment {
  Time steady;
  std::uint64_t system_us = 0;  // for due times
};

/// What a watch has reported, without values.
struct JobChange {
  enum class Kind : std::uint8_t {
    added,
    taken,    ///< it has got a hold, or was deleted
    freed,    ///< its hold has ended
    resumed,  ///< the queue's pause has ended; there is no job
  };
  Kind kind = Kind::added;
  JobPath job{};
  std::size_t bytes = 0;  // of an added one
};

/// Requires the events of a watch of Queue::base().
std::vector<JobChange> job_changes_in(const std::vector<WatchedEvent>& events);

class JobWindow {
 public:
  static constexpr std::chrono::microseconds kMaxPatience = std::chrono::milliseconds(64);
  /// Pages start at this size, and double while they are full of due jobs.
  static constexpr std::size_t kFirstPage = 16;

  struct Candidate {
    JobPath job;
    std::size_t bytes = 0;
    std::uint64_t scan = 0;  // the stamp of the scan that has found it; 0: the watch has
    bool is_new = false;     // it has just become available, so every node with a taker may want it
  };
  /// How a taker avoids the jobs that other nodes claim.
  struct Choice {
    std::size_t spread = 1;                // it takes any of so many first jobs
    std::chrono::microseconds patience{};  // but none that is newer than this
    std::uint64_t random = 0;
    std::size_t max_bytes = SIZE_MAX;  // it gets nothing if that job is larger
  };

  /// Each folder lists up to two pages.
  void limit_pages(std::size_t max_keys) { max_page_ = max_keys; }
  /// Requires a change of a job.
  void apply(const JobChange& change, Time now);
  /// Starts again at the head. `has_gap`: the watch may have left changes out.
  void forget(bool has_gap);

  /// Whether a scan must end before the next pick().
  bool needs_scan(std::size_t spread, const Moment& now) const;
  /// That scan, if any. Requires that none is running.
  std::optional<PageAsked> begin_scan(std::size_t spread, std::uint64_t stamp, const Moment& now);
  /// Null: it has failed.
  void end_scan(const JobPage* page);
  bool is_scanning() const { return scan_.has_value(); }

  /// Removes a job that is available now. Call end_claim() for it later.
  std::optional<Candidate> pick(const Choice& choice, const Moment& now);
  /// When pick() will find a job, unless something changes.
  Time next_available(std::chrono::microseconds patience, const Moment& now) const;
  /// `may_be_free`: nobody is known to have taken it.
  void end_claim(const JobPath& job, bool may_be_free);

 private:
  /// More changes than these during one scan only cost lost claims.
  static constexpr std::size_t kMaxTakenDuringScan = 4096;

  struct Listed {
    std::size_t bytes = 0;
    std::uint64_t scan = 0;
    Time added_at{};  // if the watch has reported it
  };
  using Jobs = std::map<std::string, Listed>;
  struct Lane {
    Folder folder;
    Jobs jobs{};
    std::optional<std::string> mark = "";  // nothing: all its free jobs are listed, or a scan is finding them
    std::size_t page = kFirstPage;

    void lower_mark(const std::string& name);
    Time available_at(const Jobs::value_type& job, std::chrono::microseconds patience,
                      const Moment& now) const;
  };
  struct Scan {
    PageAsked asked;
    std::uint64_t stamp = 0;
    std::set<std::string> taken{};  // meanwhile; the page may still show them as free
  };
  enum class Claim : std::uint8_t { running, ended };

  Lane& lane_of(Folder folder) { return lanes_[folder == Folder::ready ? 0 : 1]; }
  std::size_t page_of(const Lane& lane) const { return std::min(lane.page, max_page_); }
  bool is_short(const Lane& lane, std::size_t spread, const Moment& now) const;
  void list(Lane& lane, const std::string& name, const Listed& job);

  std::array<Lane, 2> lanes_{Lane{Folder::ready}, Lane{Folder::later}};
  std::size_t max_page_ = kMaxScanItems;
  std::optional<Scan> scan_;
  std::map<std::string, Claim> claims_;  // this node's, until the watch reports a hold
};

}  // namespace dkv::jobs
