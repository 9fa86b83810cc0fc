// Where a ShardCopy puts the outcomes of idempotent writes, and the events that end them.
#include <optional>

#include "actors/store/shard_copy.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv {

void ShardCopy::put_outcome(const Event& event, Position version) {
  const Record record{version, false, event.value, event.expires_ms};
  if (!event.is_of_move() && held_.add(event.key, record)) return;
  held_.erase(event.key);
  active_->set_outcome(event.key, record);
}

void ShardCopy::remove_reserved(const Event& event, Position position) {
  if (const auto horizon = horizon_in(event)) return active_->outcomes().add_horizon(*horizon);
  if (auto release = release_in(event)) {
    if (!options_.exact_release) release->first = 0;
    return held_.release(*release, *active_);
  }
  if (is_outcome_key(event.key)) held_.erase(event.key);
  active_->set(event.key, {position, true, {}});
}

Result<std::optional<StoredRecord>> ShardCopy::get_outcome(std::string_view key) {
  const HeldOutcomes::Held* held = held_.find(key);
  if (held == nullptr) return get(key);
  return std::optional(StoredRecord::of({key, held->version, held->value, held->expires_ms}, SIZE_MAX));
}

void ShardCopy::expose_outcomes() {
  if (options_.exports_outcomes) held_.spill(*active_);
}

}  // namespace dkv
