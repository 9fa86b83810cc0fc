#include "gateway/client/routing/seed_survey.hpp"

#include <algorithm>
#include <functional>

#include "topology/codec.hpp"
#include "topology/lineage.hpp"

namespace dkv::client {

namespace {
// How long a silent seed is awaited after the first answer. A majority is unlikely to be cut off as a whole.
constexpr std::chrono::milliseconds kSeedWaitWithMajority{20};
constexpr std::chrono::milliseconds kSeedWaitWithHalf{50};
constexpr std::chrono::milliseconds kSeedWaitWithMinority{150};
/// The survey leaves most of a short deadline to the call.
constexpr int kDeadlinesPerSurvey = 4;
}  // namespace

SeedSurvey::SeedSurvey(const ClientOptions& options, const std::vector<Peer>& seeds,
                       const Transport& transport)
    : transport_(transport),
      seeds_(seeds.begin(), seeds.end()),
      longest_wait_(options.deadline / kDeadlinesPerSurvey),
      state_(options.asks_all_seeds && seeds_.size() > 1 ? State::wanted : State::closed) {}

std::set<Peer> SeedSurvey::begin() {
  if (state_ != State::wanted) return {};
  state_ = State::open;
  began_ = Clock::now();
  return seeds_;
}

void SeedSurvey::add(Peer seed, const rpc::TopologyReply& reply, Time now) {
  if (answers_.empty()) first_answer_ = now;
  answers_.insert_or_assign(seed, reply);
}

Time SeedSurvey::due_at() const {
  if (answers_.empty()) return Time::max();
  const auto is_settled = [this](Peer seed) {
    return answers_.contains(seed) || transport_.has_failed(seed);
  };
  if (std::ranges::all_of(seeds_, is_settled)) return first_answer_;
  if (2 * answers_.size() > seeds_.size())
    return first_answer_ + std::min<Clock::duration>(kSeedWaitWithMajority, longest_wait_);
  // On a slow link or a busy machine, the answers are further apart.
  const bool has_half = 2 * answers_.size() == seeds_.size();
  const Clock::duration wait =
      (has_half ? kSeedWaitWithHalf : kSeedWaitWithMinority) + (first_answer_ - began_);
  return first_answer_ + std::min(wait, longest_wait_);
}

std::vector<SeedSurvey::Answer> SeedSurvey::close() {
  state_ = State::closed;
  std::vector<Answer> answers(answers_.begin(), answers_.end());
  answers_.clear();
  std::map<Peer, Lineage> lineages;
  for (const auto& [seed, reply] : answers) {
    if (const auto topology = decode_topology(reply.encoded, reply.site))
      lineages[seed] = lineage_of(*topology);
  }
  // The versions of two clusters, or of a cluster and its copy, cannot be compared.
  std::map<Peer, std::size_t> cluster_sizes;
  for (const auto& [seed, own] : lineages) {
    for (const auto& other : lineages) {
      if (membership_of(other.second, own) != Membership::foreign) ++cluster_sizes[seed];
    }
  }
  std::ranges::stable_sort(answers, std::greater{}, [&](const Answer& one) {
    return std::pair(cluster_sizes[one.first], one.second.version);
  });
  return answers;
}

}  // namespace dkv::client
