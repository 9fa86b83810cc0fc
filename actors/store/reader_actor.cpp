#include "actors/store/reader_actor.hpp"

#include <utility>

#include "actors/store/uncached.hpp"

namespace dkv {

namespace {
// Nobody waits for read-ahead, so nothing else limits it. The oldest requests are dropped.
constexpr std::size_t kMaxQueuedAhead = 16;
}  // namespace

void ReaderActor::on_message(Envelope&& envelope, TimePoint, Effects&) {
  auto* const load = std::get_if<LoadPages>(&envelope.message);
  if (load == nullptr) return;
  merge_ranges(load->ranges);
  if (load->token == 0) {
    if (ahead_.size() == kMaxQueuedAhead) ahead_.pop_front();
    ahead_.push_back(std::move(*load));
    return;
  }
  load->file->start_loading(load->ranges);
  started_.push_back({envelope.from, std::move(*load)});
}

void ReaderActor::on_turn_end(TimePoint, Effects& out) {
  for (; !ahead_.empty(); ahead_.pop_front()) {
    ahead_.front().file->start_loading(ahead_.front().ranges);
    if (started_ahead_.size() == kMaxQueuedAhead) started_ahead_.pop_front();
    started_ahead_.push_back(std::move(ahead_.front()));
  }
  if (started_.empty() && !started_ahead_.empty()) {
    // This maps the pages, which would otherwise cost the scan a fault each.
    started_ahead_.front().file->finish_loading(started_ahead_.front().ranges);
    started_ahead_.pop_front();
  }
  if (started_.empty()) return;
  const auto& [member, load] = started_.front();
  out.send(member, PagesLoaded{load.token, !load.file->finish_loading(load.ranges)});
  started_.pop_front();
}

}  // namespace dkv
