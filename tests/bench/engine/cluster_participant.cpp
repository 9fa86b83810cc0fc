// A participant of scripts/bench coordination on distri-kv, through the shipped client.
#include "gateway/client/client.hpp"
#include "tests/bench/engine/coordination.hpp"

namespace dkv::bench {

namespace {

class ClusterParticipant final : public Participant {
 public:
  explicit ClusterParticipant(const Coordination& plan)
      : client_({.seeds = plan.endpoints, .deadline = std::chrono::minutes(1)}), ttl_(plan.ttl_seconds) {}

  Result<void> lock(const std::string& key) override {
    auto taken = client_.lock(key, {.ttl = ttl_});
    if (!taken) return taken.error();
    lock_.emplace(std::move(*taken));
    return {};
  }

  Result<void> unlock() override { return lock_->release(); }

  Result<void> put(const std::string& key) override {
    const auto written = client_.put(key, "value");
    return written ? Result<void>() : written.error();
  }

  Result<void> observe(const std::vector<std::string>& keys) override {
    CallOptions waiting;
    waiting.wait = kPatience;
    for (const std::string& key : std::span(keys).first(keys.size() - 1)) {
      const Operation get{OpCode::get, key, {}};
      client_.submit({&get, 1}, waiting);
    }
    observed_ = keys.back();
    return {};
  }

  /// Only the last key is ever written.
  Result<void> next_change() override {
    const auto record = client_.wait(observed_, version_, kPatience);
    if (!record) return record.error();
    version_ = record->version;
    if (const auto early = client_.wait_any({}))
      return Error{Errc::corrupt, "a wait has ended: " + early->results.front().message};
    return {};
  }

  Result<void> put_with_lease(const std::vector<std::string>& keys) override {
    auto lease = client_.lease(ttl_);
    if (!lease) return lease.error();
    std::vector<Operation> puts;
    puts.reserve(keys.size());
    for (const std::string& key : keys)
      puts.emplace_back(Operation{OpCode::put, key, "value"}).attach(lease->id());
    leases_.push_back(std::move(*lease));
    for (const OperationResult& result : client_.execute_atomically(puts)) {
      if (result.code != Errc::ok && result.code != Errc::aborted) return Error{result.code, result.message};
    }
    return {};
  }

  Result<std::uint64_t> count(const std::string& prefix) override {
    ScanOptions options;
    options.prefix = prefix;
    options.count_only = true;
    std::uint64_t keys = 0;
    do {
      const auto page = client_.scan(options);
      if (!page) return page.error();
      keys += page->count;
      options.cursor = page->cursor;
    } while (!options.cursor.empty());
    return keys;
  }

 private:
  static constexpr std::chrono::minutes kPatience{10};

  Client client_;
  std::chrono::seconds ttl_;
  std::optional<Lock> lock_;
  std::vector<Lease> leases_;
  std::string observed_;
  Position version_;
};

}  // namespace

Result<std::unique_ptr<Participant>> join_cluster(const Coordination& plan) {
  return std::unique_ptr<Participant>(std::make_unique<ClusterParticipant>(plan));
}

}  // namespace dkv::bench
