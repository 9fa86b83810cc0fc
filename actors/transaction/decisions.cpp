#include "actors/transaction/decisions.hpp"

#include <algorithm>
#include <set>

#include "messages/peer/transaction.hpp"

namespace dkv {

void Decisions::adopt(const AttemptId& attempt, SlotId home, Decision decision,
                      std::optional<DecidedCall> client, TimePoint now) {
  if (has(attempt)) return;
  if (client) ++clients_;
  context_.claim(decision.id);
  Reservation charge = context_.charge(TransactionContext::Side::home, 2 * decision.outcome.size());
  Decided& decided =
      decided_.emplace(attempt, Decided{home, std::move(decision), std::move(client), std::move(charge)})
          .first->second;
  for (const IntentVersion& intent : decided.decision.intents)
    decided.unapplied.emplace(intent.slot, intent.version);
  send_commits(attempt, decided, now);
}

OnceUse Decisions::use_of(OnceId id, SlotId home) const {
  const auto is_other_use = [&](const auto& one) {
    return one.second.decision.id == id && one.second.home != home;
  };
  return {id, home, context_.is_claimed(id) && std::ranges::any_of(decided_, is_other_use)};
}

void Decisions::forget_lost_slots(Effects& out) {
  for (auto at = decided_.begin(); at != decided_.end();) {
    const bool is_lost = !context_.owns(at->second.home);
    if (is_lost) {
      fail_client(at->second, "its home slot has moved to another shard", out);
      context_.release(at->second.decision.id);
    }
    at = is_lost ? decided_.erase(at) : std::next(at);
  }
}

void Decisions::send_commits(const AttemptId& attempt, Decided& decided, TimePoint now) {
  decided.repeat_at = now + kStepRepeat;
  for (const auto& [slot, version] : decided.unapplied) {
    TransactionStep commit = context_.step(TransactionStep::Kind::commit, attempt, decided.home);
    commit.slot = slot;
    commit.version = version;
    context_.post(context_.primary_of(slot), std::move(commit), context_.head_if(context_.rules.commit_waits),
                  true);
  }
}

/// While the home is held, its next owner may have finished the transaction and removed the receipts. So an
/// answer without versions does not count then.
void Decisions::on_applied(const TransactionStep& message, TimePoint now) {
  const auto at = decided_.find(message.attempt);
  const auto versions = peer::decode_versions(message.payload);
  if (at == decided_.end() || !versions) return;
  Decided& decided = at->second;
  if ((versions->empty() && !context_.serves(decided.home)) || decided.unapplied.erase(message.slot) == 0)
    return;
  decided.versions.insert(decided.versions.end(), versions->begin(), versions->end());
  std::optional<DecidedCall>& client = decided.client;
  if (client && client->call->request.session)
    client->session.take({message.topology_version, {{message.from, message.seen}}});
  if (!context_.rules.decision_stays) decided.unapplied.clear();
  if (!decided.unapplied.empty()) return;
  finished_.push_back(message.attempt);
  if (!client) return;
  fill_versions(client->results, decided.versions);
  Response response = context_.executor.respond(client->call->request, std::move(client->results), now);
  response.depends_on = {};  // Commit has waited for the decision
  if (response.reply.session)
    response.reply.session = std::make_shared<const Session>(std::move(client->session));
  context_.host.answer(std::move(client->call), std::move(response));
  client.reset();
  --clients_;
}

void Decisions::sweep(TimePoint now, Effects& out) {
  for (auto& [attempt, decided] : decided_) {
    if (decided.client && now >= decided.client->deadline) {
      const ShardId late = context_.state.topology->slots[decided.unapplied.begin()->first.value];
      fail_client(
          decided,
          "shard " + context_.state.topology->find_shard(late)->name + " has not confirmed it in time", out);
    }
    if (now >= decided.repeat_at && context_.serves(decided.home)) send_commits(attempt, decided, now);
  }
}

void Decisions::clean_up(TimePoint now, Effects& out) {
  for (const AttemptId& attempt : std::exchange(finished_, {})) {
    const auto at = decided_.find(attempt);
    if (at == decided_.end() || !at->second.unapplied.empty()) continue;  // its slot has left meanwhile
    if (!context_.serves(at->second.home) || context_.executor.begin(now).backpressure()) {
      finished_.push_back(attempt);
      continue;
    }
    finish(attempt, at->second, now, out);
    decided_.erase(at);
  }
}

void Decisions::finish(const AttemptId& attempt, const Decided& decided, TimePoint now, Effects& out) {
  const Decision& decision = decided.decision;
  WorkingSet& records = context_.executor.begin(now);
  if (auto outcome = decision.id ? decode_outcome(decision.outcome) : std::nullopt) {
    fill_versions(outcome->results, decided.versions);
    context_.executor.stage_outcome(decided.home, decision.id, *outcome, now);
  }
  records.remove_reserved(records.copy(decision_key(decided.home, attempt)));
  records.flush_atomically(out);
  context_.release(decision.id);
  std::set<Address> primaries;
  for (const IntentVersion& intent : decision.intents) primaries.insert(context_.primary_of(intent.slot));
  for (const Address& to : primaries) {
    context_.post(to, context_.step(TransactionStep::Kind::abort, attempt, decided.home),
                  context_.head_if(context_.rules.abort_waits));
  }
}

void Decisions::limit_deadlines(TimePoint deadline) {
  for (auto& [attempt, decided] : decided_) {
    if (decided.client) decided.client->deadline = std::min(decided.client->deadline, deadline);
  }
}

void Decisions::fail_clients(const std::string& reason, Effects& out) {
  for (auto& [attempt, decided] : decided_) fail_client(decided, reason, out);
}

void Decisions::fail_client(Decided& decided, const std::string& reason, Effects& out) {
  if (!decided.client) return;
  send_answer(context_.state.self.node, std::move(decided.client->call),
              Error{Errc::unknown_outcome, "the transaction may or may not have been applied: " + reason},
              out);
  decided.client.reset();
  --clients_;
}

}  // namespace dkv
