#include "gateway/server/http/queues/job_search.hpp"

#include "gateway/server/http/queues/queue_request.hpp"
#include "messages/try.hpp"

namespace dkv::http {

namespace {

/// For so long a search keeps its turn among the scans, and falls behind the log.
constexpr std::chrono::milliseconds kJobSearchPart{250};

}  // namespace

JobSearch::JobSearch(jobs::Queue queue, std::string id) : queue_(std::move(queue)), id_(std::move(id)) {
  for (const jobs::Folder folder : {jobs::Folder::later, jobs::Folder::ready, jobs::Folder::dead})
    pages_.push_back(jobs::keys_in(queue_, folder, "", kMaxScanItems));
}

Result<std::optional<jobs::JobPath>> JobSearch::advance(const jobs::Scanner& scan, JobMoves& moves,
                                                        std::chrono::milliseconds timeout) {
  const auto began = std::chrono::steady_clock::now();
  if (log_read_.empty()) {
    DKV_TRY(log_read_, position_of_queue(scan, queue_));
  }
  while (!lead_ && !pages_.empty()) {
    if (const auto read = read_page(scan); !read) return read.error();
    if (std::chrono::steady_clock::now() >= began + kJobSearchPart) break;
  }
  if (lead_) return lead_;
  DKV_TRY(ShardPositions now, position_of_queue(scan, queue_));
  if (now != log_read_) {
    DKV_TRY(lead_, moves.last_move(queue_, id_, log_read_, now, std::chrono::steady_clock::now() + timeout));
    log_read_ = std::move(now);
  }
  if (lead_ || !pages_.empty()) return lead_;
  return Error{Errc::not_found, "the queue has no job with this id; it may have been finished or cancelled"};
}

Result<void> JobSearch::read_page(const jobs::Scanner& scan) {
  DKV_TRY(ScanResult page, scan(pages_.front()));
  for (const rpc::ScanItem& item : page.items) {
    if (!lead_) lead_ = job_with_id(queue_, item.key, id_);
  }
  if (!page.cursor.empty()) pages_.emplace_back(pages_.front()).cursor = std::move(page.cursor);
  pages_.pop_front();
  return {};
}

}  // namespace dkv::http
