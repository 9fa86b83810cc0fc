// The event loop behind Client. It owns the parts that README.md lists, and passes them the messages and
// timers that concern them. While a reply is late, or after a refusal, it asks the nodes in turn for a newer
// topology.
//
// One thread only. Limits: ClientOptions::max_in_flight flights of submit(), and one more for each shard.
#pragma once

#include <optional>
#include <random>
#include <span>
#include <vector>

#include "gateway/client/routing/first_contact.hpp"
#include "gateway/client/requests/guard_queue.hpp"
#include "gateway/client/routing/newest_topology.hpp"
#include "gateway/client/connections/process_bound.hpp"
#include "gateway/client/requests/questions.hpp"
#include "gateway/client/connections/received.hpp"
#include "gateway/client/requests/recovery.hpp"
#include "gateway/client/requests/reply_handler.hpp"
#include "gateway/client/requests/sender.hpp"
#include "gateway/client/routing/seed_survey.hpp"

namespace dkv::client {

class Dispatcher {
 public:
  /// Dispatchers with the same `newest` learn each other's topologies.
  explicit Dispatcher(ClientOptions options,
                      std::shared_ptr<NewestTopology> newest = std::make_shared<NewestTopology>());
  const std::shared_ptr<NewestTopology>& newest_topology() const { return newest_; }
  const ClientOptions& options() const { return options_; }
  /// Whether this is a copy in a child of fork(), of which only options() may be used.
  bool is_inherited() const { return fork_depth_ != fork_depth(); }
  Cluster& cluster() { return cluster_; }
  FirstContact& first_contact() { return first_contact_; }
  GuardQueue& guarded() { return guarded_; }

  /// Starts a batch. It leaves with the next flush() or turn(), or earlier. Borrowed keys and values must
  /// last until it is complete.
  /// Waits while too many flights are on their way, unless the batch is a wait or concerns a lease.
  Ticket submit(std::span<const Operation> operations, CallOptions how, bool atomic = false,
                PendingBatches::Storage storage = PendingBatches::Storage::copied);
  /// Like submit(), for a batch without order guards whose first attempt the caller has sent to the local
  /// node. Returns the request id that the reply must have. Without a reply, that attempt counts as lost.
  std::pair<Ticket, std::uint64_t> adopt(std::span<const Operation> operations, CallOptions how, bool atomic);
  void on_local_reply(rpc::Reply reply) { on_message(Transport::kLocalPeer, Received(reply)); }
  /// Starts a batch and waits for its results. Encodes directly from the caller's keys and values.
  std::vector<OperationResult> execute(std::span<const Operation> operations, CallOptions how, bool atomic);
  /// Sends what has gathered.
  void flush();
  /// Does what is due, then waits for something to happen, at most until `until`.
  void turn(Time until);
  /// See Client::poll().
  std::vector<Completion> poll(Time until);
  /// Goes on turning for a random time, at most `longest`.
  void pause(Clock::duration longest);
  /// See Client::cancel().
  void cancel(Ticket ticket);
  /// Says when the caller will cancel the batch, so that no refused write is sent again just before that.
  /// Once another thread sets `abandoned`, the batch is not retried, and what waits for a connection or a guard
  /// is not sent, unless it is a wait. That flag may be null, and must last until the batch is complete.
  void plan_cancel(Ticket ticket, Time at, const std::atomic<bool>* abandoned);
  /// For a caller that keeps its own deadlines. See Recovery::extension().
  std::optional<Time> extension(Ticket ticket, Clock::duration silence);
  bool has_pending() const { return batches_.most_urgent() != nullptr; }
  bool is_pending(Ticket ticket) { return batches_.find(ticket) != nullptr; }
  /// Waits until the batch is finished. Returns nothing for an unknown ticket.
  std::optional<Completion> wait(Ticket ticket);
  /// The same for any batch, at most until `until`.
  void await_any(Time until);
  /// The next one into `completion`, whose memory another batch will use. False when there is none.
  bool take_any(Completion& completion) { return batches_.take_any(completion); }

  /// The newest topology known, nullptr before the first.
  TopologyPtr topology() const;
  /// The same, fetched if there is none yet. Errors: unavailable, unauthenticated.
  Result<TopologyPtr> await_topology(Time deadline);
  /// Has it fetched (again) from any node.
  void want_topology() { cluster_.topology().want(); }
  /// Goes by this topology from now on, if it is newer than what is known. Returns its sender's membership.
  Membership on_topology(const rpc::TopologyReply& reply, std::optional<Peer> sender = std::nullopt);
  bool has_credentials() const { return cluster_.transport().has_credentials(); }

  /// See Questions::ask_each().
  std::vector<Result<rpc::Reply>> ask_each(std::span<Question> questions, const Patience& patience);

 private:
  Ticket start(std::span<const Operation> operations, CallOptions how, bool atomic,
               PendingBatches::Storage storage);
  bool must_wait(std::span<const Operation> operations);
  std::string name_awaited(const Batch* batch) const;
  Time next_expiry() const;
  void check_first_waits(Time now);
  void ask_for_topology(Time now);
  void send_topology_request(Peer peer);
  void close_survey_if_due();
  void take_what_came(Time now);
  bool receive(Time until, std::optional<Peer> only = std::nullopt);
  void on_message(Peer peer, Received message);
  void on_identity(Peer peer, const Result<rpc::Reply>& reply);
  void identify(Peer peer, Membership membership);
  void on_refused_handshake(Peer peer);
  void on_unreachable(Peer peer);

  ClientOptions options_;
  std::uint64_t fork_depth_ = fork_depth();
  std::shared_ptr<NewestTopology> newest_;
  std::uint64_t random_;  // spreads the pauses and first choices of many clients
  std::minstd_rand pauses_{random_};
  Cluster cluster_{options_, random_};
  PendingBatches batches_{options_};
  FlightTable flights_{options_.deadline};
  RetryQueue retries_{batches_, random_};
  Sender sender_{options_, cluster_, batches_, flights_, retries_, random_};
  GuardQueue guarded_{cluster_, batches_, sender_};
  ReplyHandler replies_{cluster_, batches_, retries_};
  Recovery recovery_{cluster_, batches_, flights_, retries_};
  Questions questions_{cluster_};
  FirstContact first_contact_{options_};
  SeedSurvey survey_{options_, cluster_.topology().seeds(), cluster_.transport()};
};

}  // namespace dkv::client
