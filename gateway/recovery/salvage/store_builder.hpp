// Writes records to a store in batches. After an error it ignores them, and finish() reports it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "actors/store/store.hpp"

namespace dkv {

class StoreBuilder {
 public:
  /// `progress` gets the bytes of each batch.
  StoreBuilder(Store& store, std::function<void(std::uint64_t)> progress)
      : store_(store), progress_(std::move(progress)) {}

  void set(std::string_view key, const Record& record) {
    if (!written_) return;
    batch_->set(key, record);
    if (batch_->bytes() >= kBatchBytes) write({});
  }

  Result<void> finish(Position applied) {
    if (written_) write(applied);
    return written_;
  }

 private:
  static constexpr std::size_t kBatchBytes = std::size_t{32} << 20;

  void write(Position applied) {
    batch_->seal();
    written_ = store_.write(*batch_, applied);
    progress_(batch_->bytes());
    batch_ = std::make_unique<Memtable>();
  }

  Store& store_;
  std::function<void(std::uint64_t)> progress_;
  std::unique_ptr<Memtable> batch_ = std::make_unique<Memtable>();
  Result<void> written_;
};

}  // namespace dkv
