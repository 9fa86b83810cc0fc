// Chooses a client's first topology among the answers of all its seeds (ClientOptions::asks_all_seeds).
//
// A node that is cut off from its peers still answers clients, with its old topology. A write that goes to it
// as a former primary would end as unknown_outcome. One thread only.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "gateway/client/connections/transport.hpp"
#include "gateway/client/options.hpp"
#include "messages/rpc.hpp"

namespace dkv::client {

class SeedSurvey {
 public:
  using Answer = std::pair<Peer, rpc::TopologyReply>;

  /// `transport` must outlive it.
  SeedSurvey(const ClientOptions& options, const std::vector<Peer>& seeds, const Transport& transport);

  /// Returns the seeds to ask now. Empty after the first call, without the option, and for a single seed.
  std::set<Peer> begin();
  /// Whether topologies must go to add() instead of being adopted.
  bool is_open() const { return state_ == State::open; }
  void add(Peer seed, const rpc::TopologyReply& reply, Time now);
  /// When to call close(). Never before the first answer.
  Time due_at() const;
  /// Returns the answers: first those of the cluster that has the most, and among them the newest.
  std::vector<Answer> close();

 private:
  enum class State : std::uint8_t { wanted, open, closed };

  const Transport& transport_;
  const std::set<Peer> seeds_;
  const Clock::duration longest_wait_;
  State state_;
  std::map<Peer, rpc::TopologyReply> answers_;
  Time began_{};
  Time first_answer_{};
};

}  // namespace dkv::client
