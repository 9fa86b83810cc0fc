// Decides what becomes of flights that get no reply. One that is repeatable, or that never left this process,
// is sent again, and its late reply still counts. Other writes are sent only once: they wait until their
// deadline or the loss of their connection, and then end as unknown_outcome.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "gateway/client/requests/retry_queue.hpp"
#include "gateway/client/routing/cluster.hpp"

namespace dkv::client {

class Recovery {
 public:
  /// The references must outlive it.
  Recovery(Cluster& cluster, PendingBatches& batches, FlightTable& flights, RetryQueue& retries)
      : cluster_(cluster),
        transport_(cluster.transport()),
        batches_(batches),
        flights_(flights),
        retries_(retries) {}

  /// Retries the flights whose try time is over, unless a large message to or from their node is under way.
  /// Also retries the parked ones whose connection is gone.
  void expire_flights(Time now);
  /// Completes the batches whose deadline has passed and is not extended. Returns whether there were any.
  bool expire_batches(Time now);
  /// For a batch at its deadline: a new one, `silence` after the last progress of a transfer that it may be
  /// waiting for. Nothing if that has passed too.
  std::optional<Time> extension(Batch& batch, Clock::duration silence, Time now);
  /// Completes the batch with what is known now, and withdraws its unsent requests.
  void expire(Batch& batch);
  /// Like expire(), but a waiting put is first withdrawn from its queue, which also tells its outcome.
  void cancel(Batch& batch);
  /// Gives up the late flights whose connection is gone, and the repeatable overdue ones whose node has
  /// fallen silent. Read the replies that have arrived first.
  void give_up_lost(Time now);
  /// The topology has changed: retries the flights that may have a better target now.
  void reroute();
  /// Retries the replica reads that wait for this peer, because another replica can serve them.
  void avoid(Peer unreachable);
  /// Takes back the unsent requests for this peer that hold an abandoned batch. Their other batches are
  /// retried.
  void withdraw_abandoned(Peer peer);
  /// Keeps the reason if the reply, which may be late, says `unavailable`. A later timeout of the same batch
  /// reports it, so that a node that refuses slowly does not look dead.
  void note_refusal(Peer peer, const rpc::Reply& reply);
  /// Removes and returns a flight that was sent again for lack of a reply.
  std::optional<Flight> take_unanswered(Peer peer, std::uint64_t id);

 private:
  struct Refusal {
    Peer peer;
    std::string message;
  };

  std::optional<std::string> earlier_refusal(const Batch& batch, Peer peer) const;
  void explain_silence(const Flight& flight);
  bool abandon(std::uint64_t id, const Flight& flight, Batch& batch);
  bool is_well_placed(const Flight& flight);
  void retry(const Flight& flight, bool unsent);
  void forget_unanswered(Time now);

  Cluster& cluster_;
  Transport& transport_;
  PendingBatches& batches_;
  FlightTable& flights_;
  RetryQueue& retries_;
  std::map<std::uint64_t, Refusal> refusals_;   // the newest, by request id
  std::map<std::uint64_t, Flight> unanswered_;  // likewise
};

}  // namespace dkv::client
