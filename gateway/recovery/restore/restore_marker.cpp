#include "gateway/recovery/restore/restore_marker.hpp"

#include <nlohmann/json.hpp>
#include <utility>

#include "messages/session.hpp"

namespace dkv {

namespace {

/// Must change if replay() changes its order.
constexpr int kMarkerFormat = 1;

std::string cut_text_of(const backup::RestorePoint& point) {
  ShardPositions marks;
  for (const backup::ShardCut& cut : point.shards) marks.emplace_back(cut.shard, cut.mark);
  return std::to_string(point.topology->change) + ';' + to_string(marks);
}

}  // namespace

RestoreMarker::RestoreMarker(const backup::StoredPoint& point, std::string choice)
    : point_(point.info()),
      choice_(std::move(choice)),
      cut_(cut_text_of(point.point())),
      done_(point.point().shards.size()) {}

Result<RestoreMarker> RestoreMarker::decode(const std::string& text) {
  try {
    const auto fields = nlohmann::ordered_json::parse(text);
    RestoreMarker marker;
    fields.at("point").get_to(marker.point_.number);
    fields.at("time_ms").get_to(marker.point_.time_ms);
    marker.choice_ = fields.value("choice", "newest");  // older releases do not record it
    fields.at("cut").get_to(marker.cut_);
    fields.at("done").get_to(marker.done_);
    if (fields.at("format") != kMarkerFormat) marker.done_.assign(marker.done_.size(), 0);
    return marker;
  } catch (const nlohmann::json::exception&) {
    return Error{Errc::bad_request, "the cluster is not empty: it has a key " +
                                        std::string(kRestoreMarkerKey) + " that no restore wrote"};
  }
}

std::string RestoreMarker::encode() const {
  const nlohmann::ordered_json fields{{"format", kMarkerFormat},
                                      {"point", point_.number},
                                      {"time_ms", point_.time_ms},
                                      {"choice", choice_},
                                      {"cut", cut_},
                                      {"done", done_}};
  return fields.dump();
}

bool RestoreMarker::is_of(const backup::StoredPoint& stored) const {
  return stored.info().time_ms == point_.time_ms && cut_text_of(stored.point()) == cut_ &&
         stored.point().shards.size() == done_.size();
}

void RestoreMarker::add_done(std::size_t chain, std::uint64_t first, std::uint64_t count) {
  early_[{chain, first}] = count;
  while (const auto next = early_.extract({chain, done_[chain]})) done_[chain] += next.mapped();
}

}  // namespace dkv
