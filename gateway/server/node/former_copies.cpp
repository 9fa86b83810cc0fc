#include "gateway/server/node/former_copies.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "actors/log/log_history.hpp"
#include "actors/replica/former_copy.hpp"
#include "actors/store/lmdb/lmdb_store.hpp"
#include "actors/store/reserved/reserved_summary.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/common/folder/copy_markers.hpp"
#include "gateway/common/folder/delete_copy.hpp"
#include "gateway/common/folder/small_file.hpp"
#include "gateway/common/folder/survey_log.hpp"

namespace dkv {

namespace {

/// Each review asks every node, and a shard may be down for days.
constexpr Duration kLongestReviewPause = 8s;
constexpr std::chrono::seconds kReviewNodeTimeout{2};

/// N7: whether the history of the shard's primary lacks this event. Nothing if the primary does not say.
std::optional<bool> lacks(Observer& client, const ClusterView& view, const ShardInfo& shard, Position event) {
  const auto primary =
      std::ranges::find(view.answers, shard.primary, [](const Answer& one) { return one.node->id; });
  const auto answers = client.maintain({{primary->node->rpc, {shard.id, rpc::Service::epochs, ""}}});
  if (!answers.front()) return std::nullopt;
  return EpochList::decode(*answers.front()).excludes(event, 0);
}

/// Empty if they cannot be read.
EpochList stored_epochs(const std::filesystem::path& folder, ShardId shard) {
  const auto store = LmdbStore::open(folder / "store", shard);
  const auto list = store ? read_epochs(**store) : store.error();
  return list ? *list : EpochList{};
}

Result<void> mark_as_diverged(const std::filesystem::path& folder) {
  return write_small_file(folder / kDivergedFile, "");
}

}  // namespace

FormerCopies::FormerCopies(const DataFolder& data, ClientOptions client,
                           std::function<void(LogLevel, std::string_view)> log)
    : data_(data), client_(std::move(client)), log_(std::move(log)) {
  client_.deadline = kReviewNodeTimeout;
}

void FormerCopies::tend(TimePoint now) {
  if (review_.valid() && review_.wait_for(0s) != std::future_status::ready) return;
  std::erase_if(unmarked_, [](const std::filesystem::path& folder) {
    std::error_code code;
    return (!std::filesystem::exists(folder, code) && !code) || mark_as_diverged(folder);
  });
  const std::map<std::filesystem::path, std::string> folders = data_.former_copies();
  std::erase_if(copies_, [&](const auto& copy) { return !folders.contains(copy.first); });
  for (const auto& [folder, shard_name] : folders) {
    if (!copies_.try_emplace(folder, Copy{shard_name}).second) continue;
    review_at_ = now;
    pause_ = {};
  }
  if (copies_.empty() || now < review_at_) return;
  review_at_ = now + pause_;
  pause_ = std::min(pause_ + Duration{1s}, kLongestReviewPause);
  review_ = std::async(std::launch::async, [this] {
    try {
      review();
    } catch (const std::exception& error) {
      failures_.report(error);
    }
  });
}

void FormerCopies::review() {
  for (auto& [folder, copy] : copies_) {
    if (copy.shard) continue;
    LogHistory history;
    const auto survey =
        survey_log(folder, {}, [&](std::string_view, const FrameView& frame) { history.add(frame); });
    if (!survey) continue;
    copy.committed = history.committed(*survey);
    copy.epochs = history.epochs();
    const Position end = std::max(survey->end, survey->sealed_end);
    std::error_code code;
    const bool has_store = std::filesystem::exists(folder / "store/data.mdb", code) || code;
    copy.shard = survey->shard;
    copy.head = end;
    copy.is_empty = survey->problems.count == 0 && end == Position{} && (survey->shard || !has_store);
  }
  Observer client(client_);
  const auto view = look_at_cluster(client);
  if (!view) return;
  for (auto& [folder, copy] : copies_) dispose_of(folder, copy, *view, client);
}

void FormerCopies::dispose_of(const std::filesystem::path& folder, Copy& copy, const ClusterView& view,
                              Observer& client) {
  const auto log = [&](LogLevel level, const std::string& text) {
    log_(level, "shard " + copy.shard_name + ": " + text);
  };
  const Topology& topology = *view.topology;
  const ShardInfo* shard =
      copy.shard ? topology.find_shard(*copy.shard) : topology.find_shard(copy.shard_name);
  const ShardId id = shard != nullptr ? shard->id : copy.shard.value_or(ShardId{});
  const auto epochs = [&] {
    if (copy.epochs.empty() && !copy.is_empty) copy.epochs = stored_epochs(folder, id);
    return copy.epochs;
  };
  const bool is_id_reused = shard != nullptr && shard->name != copy.shard_name;
  const FormerVerdict verdict = is_id_reused
                                    ? FormerVerdict::unmoved
                                    : judge_former_copy(topology, id, copy.head, copy.committed, epochs);
  const auto primary_lacks = [&] { return lacks(client, view, *shard, copy.committed); };
  const auto status_of = [&](NodeId node, ShardId of) { return view.member(node, of); };
  const std::optional<bool> must_keep =
      copy.is_empty
          ? false
          : must_keep_former_copy(verdict, are_records_confirmed(topology, shard, status_of), primary_lacks);
  if (!must_keep) {
    if (!std::exchange(copy.is_wait_logged, true))
      log(LogLevel::info, "the removed copy stays in " + folder.string() + " until the other copies serve");
    return;
  }
  Result<void> marked;
  if (!*must_keep) {
    const auto deleted = delete_copy(folder);
    if (deleted) return log(LogLevel::info, "deleted the removed copy");
    if (deleted.error().code != Errc::in_use) return log(LogLevel::warning, deleted.error().message);
  } else if (is_of_other_history(topology, id, verdict)) {
    marked = mark_as_diverged(folder);
    if (!marked) log(LogLevel::warning, marked.error().message);
  }
  const auto kept = data_.rename_aside(folder, DataFolder::kKeptPrefix + copy.shard_name);
  if (kept && !marked) unmarked_.emplace_back(*kept);
  log(LogLevel::warning,
      kept ? "the removed copy may hold writes that the shard has lost. It is kept in " + *kept
           : kept.error().message);
}

}  // namespace dkv
