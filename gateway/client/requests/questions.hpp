// Requests that go to a given node instead of a key's shard: status, control, scan, maintenance and topology.
// The caller waits for them, so there is one set at a time.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "gateway/client/routing/cluster.hpp"

namespace dkv::client {

struct Question {
  std::string endpoint;
  rpc::Request request;
  /// Earlier attempts without an answer. A late answer to one counts.
  std::vector<rpc::Request> unanswered{};
};

/// How long questions wait.
struct Patience {
  Time deadline;
  /// A transfer extends the deadline to this long after its last progress, but not beyond `limit`.
  Clock::duration silence{};
  Time limit = Time::max();
};

class Questions {
 public:
  /// `cluster` must outlive it.
  explicit Questions(Cluster& cluster) : cluster_(cluster), transport_(cluster.transport()) {}

  /// Sends all at once, and returns their answers in order. `turn` waits at most until the
  /// given time, and calls the handlers below. Only a refused login is retried, and not for scans. Errors:
  /// what the node answers; unauthenticated; unavailable if it was not asked or did not answer;
  /// unknown_outcome for a control request that was sent and not answered.
  std::vector<Result<rpc::Reply>> ask_each(std::span<Question> questions, const Patience& patience,
                                           const std::function<void(Time)>& turn);
  bool is_waiting() const;
  /// The nodes that have not answered. One that has received a control request is expected to take its time.
  std::vector<Peer> awaited() const;

  /// Ignores a message that answers no open question.
  void on_reply(Peer peer, std::uint64_t id, Result<rpc::Reply> reply);
  void on_refused_handshake(Peer peer);
  /// Gives up the peer's scans, because another node may serve them.
  void on_unreachable(Peer peer);

 private:
  struct Asked {
    Question question;
    Peer peer{};
    std::optional<Result<rpc::Reply>> answer{};

    std::uint64_t id() const { return question.request.request_id; }
    bool awaits(Peer node) const { return !answer && peer == node; }
    /// Whether the id is of this attempt or an earlier one.
    bool has_sent(std::uint64_t request_id) const;
    bool is_scan() const { return question.request.type == rpc::Type::scan; }
  };

  Time deadline_of(const Patience& patience, Time now);
  void send(Asked& asked);
  void give_up(Asked& asked);

  Cluster& cluster_;
  Transport& transport_;
  std::vector<Asked> asked_;
};

}  // namespace dkv::client
