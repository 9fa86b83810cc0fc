// The folders `former-NAME-N`, of copies that the cluster has removed from this node. The node may learn of a
// removal long after the other copies were lost. So a folder that may hold lost writes becomes `kept-NAME-N`,
// for an operator (C6). So does one whose events are not proven to be in the shard's history
// (N7). Any other is deleted once the remaining copies have confirmed theirs anew (C1).
#pragma once

#include <filesystem>
#include <functional>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/actor.hpp"
#include "gateway/client/options.hpp"
#include "gateway/common/folder/data_folder.hpp"
#include "gateway/server/node/job_failures.hpp"
#include "messages/reserved/epoch_list.hpp"

namespace dkv {

class Observer;
struct ClusterView;

class FormerCopies {
 public:
  /// The only seed of `client` is the node itself. `log` is called from another thread.
  FormerCopies(const DataFolder& data, ClientOptions client,
               std::function<void(LogLevel, std::string_view)> log);

  /// Every second or so. It reads the folders and asks the other nodes on a thread of its own.
  void tend(TimePoint now);

 private:
  struct Copy {
    std::string shard_name;
    std::optional<ShardId> shard{};  // nothing: no log is readable
    Position head{};                 // its log reaches at least this far
    EpochList epochs{};              // if its log has them
    Position committed{};            // as far as its log knows
    bool is_empty = false;
    bool is_wait_logged = false;
  };

  void review();
  void dispose_of(const std::filesystem::path& folder, Copy& copy, const ClusterView& view, Observer& client);

  const DataFolder& data_;
  ClientOptions client_;
  std::function<void(LogLevel, std::string_view)> log_;
  JobFailures failures_{"review-former-copies", log_};
  TimePoint review_at_{};
  Duration pause_{};
  std::map<std::filesystem::path, Copy> copies_;  // the review's, while one runs
  std::vector<std::filesystem::path> unmarked_;   // likewise: kept folders that still lack kDivergedFile
  std::future<void> review_;                      // last, so that it ends first
};

}  // namespace dkv
