// Tells other members (R22) and stewards (C1) what this copy holds. A query may go unanswered; its sender
// repeats it.
#pragma once

#include <cstdint>
#include <map>

#include "actors/member/shard_view.hpp"

namespace dkv {

class ReplicaActor;

class SurveyResponder {
 public:
  struct Query {
    Address from;
    peer::CopyQuery message;
  };

  explicit SurveyResponder(const ShardView& view) : view_(view) {}

  void answer_as_primary(const Query& query, bool is_scrubbing, Effects& out) const;
  /// For a copy whose log or store cannot be read.
  void answer_as_unreadable(const Query& query, Effects& out) const;
  /// Answers at once, or reads the log's epochs first, with a token above kSurveyToken.
  void answer_as_replica(const Query& query, const ReplicaActor& replica, TimePoint now, Effects& out);
  /// Answers the query that waits for this read. `commit` is the replica's.
  void on_epochs(LogEpochs read, Seq commit, Effects& out);
  /// R31: reads the frames that a candidate lacks, with such a token.
  void read_tail(const Address& from, const peer::PullRequest& request, const ReplicaActor& replica,
                 Effects& out);
  void on_tail_read(LogRead read, Seq commit, Effects& out);
  void on_read_failed(std::uint64_t token) {
    waiting_.erase(token);
    tails_.erase(token);
  }
  /// Call when the member becomes primary.
  void clear() {
    waiting_.clear();
    tails_.clear();
  }

 private:
  peer::CopyState answer_to(const Query& query, peer::CopyPart part) const;

  const ShardView& view_;
  std::map<std::uint64_t, Query> waiting_;                                // by token
  std::map<std::uint64_t, std::pair<Address, peer::PullRequest>> tails_;  // likewise
  std::uint64_t reads_ = 0;
};

}  // namespace dkv
