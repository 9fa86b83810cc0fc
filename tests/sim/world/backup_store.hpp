// A backup's folder, in memory.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gateway/recovery/backup/chain.hpp"
#include "gateway/recovery/backup/replay.hpp"

namespace dkv::sim {

using StoredChunks = std::shared_ptr<const std::vector<std::string>>;

class ChunksReader final : public backup::BaseReader {
 public:
  explicit ChunksReader(StoredChunks chunks) : chunks_(std::move(chunks)) {}
  Result<std::string> next() override {
    return next_ < chunks_->size() ? (*chunks_)[next_++] : std::string();
  }

 private:
  StoredChunks chunks_;
  std::size_t next_ = 0;
};

/// Only the newest state of a chain, since each restore point is checked at once.
struct MemoryChain final : backup::ChainSource {
  Result<std::unique_ptr<backup::BaseReader>> open_base(std::string_view) override {
    return std::unique_ptr<backup::BaseReader>(std::make_unique<ChunksReader>(base));
  }
  Result<void> read_log(const std::function<Result<void>(std::string_view)>& visit) override {
    return visit(frames);
  }

  std::string frames;
  Position log_end;
  StoredChunks base;
  std::vector<std::string> unfinished_base;
};

struct MemoryChains final : backup::ChainSink {
  Result<void> begin_chain(ShardId shard, Position start) override {
    chains[shard].frames.clear();
    chains[shard].log_end = start;
    return {};
  }
  Result<void> add_frames(ShardId shard, std::string_view frames, Position last) override {
    chains.at(shard).frames += frames;
    chains.at(shard).log_end = last;
    return {};
  }
  Result<void> begin_base(ShardId shard, Position) override {
    chains.at(shard).unfinished_base.clear();
    return {};
  }
  Result<void> add_chunk(ShardId shard, std::string records) override {
    chains.at(shard).unfinished_base.push_back(std::move(records));
    return {};
  }
  Result<void> finish_base(ShardId shard) override {
    chains.at(shard).base =
        std::make_shared<const std::vector<std::string>>(chains.at(shard).unfinished_base);
    return {};
  }
  std::unique_ptr<backup::BaseReader> open_last_base(ShardId shard) override {
    return std::make_unique<ChunksReader>(chains.at(shard).base);
  }

  std::map<ShardId, MemoryChain> chains;
};

}  // namespace dkv::sim
