// An etcd export with --keys-only would empty the values that exist, and looks like one whose values are all
// empty. So its records are held back until one has a value.
#pragma once

#include <cstddef>
#include <fmt/core.h>
#include <string>
#include <utility>

#include "gateway/cli/data/record_sink.hpp"

namespace dkv::cli {

class EtcdValues {
 public:
  /// `sink` must outlive it.
  explicit EtcdValues(RecordSink& sink) : sink_(sink) {}

  /// Errors: those of finish(), if too many records are held; those of the sink.
  Result<void> take(Record record) {
    constexpr std::size_t kMaxHeldRecords = 100'000;  // at most 70 MiB
    has_values_ = has_values_ || !record.value.empty();
    const bool is_only_skipped = record.is_leased && sink_.held() == 0;
    if (has_values_ || is_only_skipped || sink_.allows().no_values) return sink_.take(std::move(record));
    return sink_.held() < kMaxHeldRecords ? sink_.hold(std::move(record)) : finish();
  }

  /// Call this at the end of each export. Errors: bad_request, if it had records but no value.
  Result<void> finish() {
    has_values_ = false;
    if (sink_.held() == 0) return {};
    return Error{Errc::bad_request,
                 fmt::format("the etcd export has no values in its first {} records: export it without "
                             "--keys-only. To store empty values, add --allow-empty-values",
                             sink_.held())};
  }

 private:
  RecordSink& sink_;
  bool has_values_ = false;
};

}  // namespace dkv::cli
