#include "gateway/recovery/restore/gated_chain.hpp"

#include <utility>

namespace dkv {

namespace {

constexpr std::size_t kUngatedBlockBytes = std::size_t{4} << 20;

class GatedBase final : public backup::BaseReader {
 public:
  GatedBase(std::unique_ptr<BaseReader> base, std::mutex& gate)
      : base_(std::move(base)), turn_(gate, std::defer_lock) {}

  Result<std::string> next() override {
    if (!turn_.owns_lock()) turn_.lock();
    auto chunk = base_->next();
    if (!chunk || chunk->size() <= kUngatedBlockBytes) turn_.unlock();
    return chunk;
  }

 private:
  std::unique_ptr<BaseReader> base_;
  std::unique_lock<std::mutex> turn_;
};

class GatedChain final : public backup::ChainSource {
 public:
  GatedChain(std::unique_ptr<ChainSource> chain, std::mutex& gate) : chain_(std::move(chain)), gate_(gate) {}

  Result<std::unique_ptr<backup::BaseReader>> open_base(std::string_view from_key) override {
    const std::lock_guard turn(gate_);  // seeking reads blocks too
    auto base = chain_->open_base(from_key);
    if (!base) return base;
    return std::unique_ptr<backup::BaseReader>(std::make_unique<GatedBase>(std::move(*base), gate_));
  }

  Result<void> read_log(const std::function<Result<void>(std::string_view frames)>& visit) override {
    std::unique_lock turn(gate_);
    return chain_->read_log([&](std::string_view frames) {
      if (frames.size() <= kUngatedBlockBytes) turn.unlock();
      auto visited = visit(frames);
      if (!turn.owns_lock()) turn.lock();
      return visited;
    });
  }

 private:
  std::unique_ptr<ChainSource> chain_;
  std::mutex& gate_;
};

}  // namespace

std::unique_ptr<backup::ChainSource> gate_chain(std::unique_ptr<backup::ChainSource> chain,
                                                std::mutex& gate) {
  return std::make_unique<GatedChain>(std::move(chain), gate);
}

}  // namespace dkv
