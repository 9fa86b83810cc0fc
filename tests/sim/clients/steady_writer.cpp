#include "tests/sim/clients/steady_writer.hpp"

#include <algorithm>
#include <optional>

namespace dkv::sim {

namespace {
constexpr Duration kWriterPause = 40ms;
constexpr Duration kStalledRound = 200ms;
}  // namespace

Errc SteadyWriter::ask(OpCode code, const std::string& key, AckMode ack) {
  SimWorld& world = cluster_.world();
  const ShardId shard = world.topology().owner_of(key);
  const NodeId primary = cluster_.newest_of(shard).primary;
  const auto bytes =
      std::make_shared<std::string>(key + std::string(code == OpCode::put ? value_bytes_ : 0, 'v'));
  const std::string_view both = *bytes;
  rpc::Request request;
  request.type = rpc::Type::operations;
  request.ack = ack;
  request.operations.push_back({code, both.substr(0, key.size()), both.substr(key.size())});
  const auto outcome = std::make_shared<std::optional<Errc>>();
  world.ask(primary, std::move(request),
            [outcome, bytes](const rpc::Reply& reply) { *outcome = single_result(reply).code; });
  const TimePoint deadline = world.now() + timeout_;
  while (!*outcome && world.now() < deadline && cluster_.newest_of(shard).primary == primary)
    cluster_.run_for(2ms);
  return outcome->value_or(Errc::unknown_outcome);
}

Errc SteadyWriter::write(ShardId shard, AckMode ack) {
  std::string key;
  do {
    key = "steady-" + std::to_string(++keys_);
  } while (cluster_.world().topology().owner_of(key) != shard);
  const Errc code = ask(OpCode::put, key, ack);
  if (code == Errc::ok && ack == AckMode::committed) acknowledged_.push_back(key);
  return code;
}

Errc SteadyWriter::remove_one(ShardId shard) {
  const auto found = std::ranges::find_if(acknowledged_, [&](const std::string& key) {
    return cluster_.world().topology().owner_of(key) == shard;
  });
  if (found == acknowledged_.end()) return Errc::not_found;
  const std::string key = *found;  // NOLINT(performance-unnecessary-copy-initialization): it is erased
  acknowledged_.erase(found);
  return ask(OpCode::remove, key, AckMode::committed);
}

SteadyWriter::Progress SteadyWriter::write_for(Duration time) {
  SimWorld& world = cluster_.world();
  Progress progress;
  const std::size_t before = acknowledged_.size();
  for (const TimePoint end = world.now() + time; world.now() < end; cluster_.run_for(kWriterPause)) {
    const TimePoint began = world.now();
    for (const ShardInfo& shard : world.topology().shards) {
      while (world.now() < end && write(shard.id) != Errc::ok) cluster_.run_for(kWriterPause);
    }
    const Duration took = world.now() - began;
    progress.longest_stall = std::max(progress.longest_stall, took);
    if (took >= kStalledRound) progress.stalled += took;
  }
  progress.writes = acknowledged_.size() - before;
  cluster_.result().acknowledged_writes += progress.writes;
  return progress;
}

void SteadyWriter::expect_no_loss() {
  for (const std::string& key : acknowledged_) {
    if (const Errc code = ask(OpCode::get, key, AckMode::committed); code != Errc::ok)
      return cluster_.violated("the acknowledged key " + key + " reads as " + std::string(name_of(code)));
  }
}

}  // namespace dkv::sim
