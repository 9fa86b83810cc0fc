// Operations for a load: of random keys, uniform or Zipfian, or of all keys in order.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <numeric>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "messages/operation.hpp"
#include "tests/bench/engine/pairs.hpp"

namespace dkv::bench {

enum class Mix : std::uint8_t {
  puts,
  gets,
  both,         ///< as many of each, of Zipfian keys
  mostly_gets,  ///< nine gets to one put, of Zipfian keys
  misses,       ///< gets of missing keys, each just after a key of the space
  inserts,      ///< puts of such keys, which are nearly always new
};

inline bool is_mixed(Mix mix) { return mix == Mix::both || mix == Mix::mostly_gets; }

/// Numbers of which few come often: the n-th most frequent with 1 / n^0.99, as YCSB has it. By J. Gray et
/// al., "Quickly Generating Billion-Record Synthetic Databases" (SIGMOD 1994).
class Zipfian {
 public:
  explicit Zipfian(std::uint64_t count) : count_(static_cast<double>(count)), end_(count) {
    for (std::uint64_t i = 1; i <= count; ++i) sum_ += 1 / std::pow(static_cast<double>(i), kTheta);
    eta_ = (1 - std::pow(2 / count_, 1 - kTheta)) / (1 - (1 + kHalf) / sum_);
  }

  /// Frequent numbers do not lie side by side.
  std::uint64_t next(Random& random) const { return Random(rank(random)).below(end_); }

 private:
  static constexpr double kTheta = 0.99;
  static inline const double kHalf = std::pow(0.5, kTheta);

  std::uint64_t rank(Random& random) const {
    const double at = static_cast<double>(random.next() >> 11) * 0x1p-53;
    if (at * sum_ < 1) return 0;
    if (at * sum_ < 1 + kHalf) return 1;
    return static_cast<std::uint64_t>(count_ * std::pow(eta_ * at - eta_ + 1, 1 / (1 - kTheta)));
  }

  double count_;
  std::uint64_t end_;
  double sum_ = 0;
  double eta_ = 0;
};

/// Makes operations in buffers of its own, good until the next call.
class Feed {
 public:
  Feed(const KeySpace& space, Mix mix, std::size_t batch, std::uint64_t seed)
      : space_(space), mix_(mix), random_(seed), values_(~seed, space.value_bytes, space.text) {
    keys_.resize(batch * (kKeyBytes + 1));
    operations_.resize(batch);
    if (is_mixed(mix)) zipfian_.emplace(space.keys);
  }

  /// A batch of random keys.
  std::span<const Operation> random() {
    for (std::size_t i = 0; i < operations_.size(); ++i)
      set(i, zipfian_ ? zipfian_->next(random_) : random_.below(space_.keys));
    return operations_;
  }

  /// Makes in_order() use a random order.
  void shuffle() {
    order_.resize(space_.keys);
    std::iota(order_.begin(), order_.end(), 0U);
    std::shuffle(order_.begin(), order_.end(), std::mt19937_64(random_.next()));
  }

  /// The next keys in order; nothing after the last.
  std::span<const Operation> in_order() {
    const auto count = std::min<std::uint64_t>(operations_.size(), space_.keys - next_);
    for (std::size_t i = 0; i < count; ++i, ++next_) set(i, order_.empty() ? next_ : order_[next_]);
    return std::span(operations_).first(count);
  }

 private:
  void set(std::size_t place, std::uint64_t number) {
    char* const key = keys_.data() + place * (kKeyBytes + 1);
    write_key(key, number);
    const bool is_between = mix_ == Mix::misses || mix_ == Mix::inserts;
    if (is_between) key[kKeyBytes] = static_cast<char>(random_.next());
    const bool gets = mix_ == Mix::gets || mix_ == Mix::misses ||
                      (is_mixed(mix_) && random_.below(mix_ == Mix::both ? 2 : 10) != 0);
    operations_[place] = {gets ? OpCode::get : OpCode::put,
                          {key, kKeyBytes + (is_between ? 1 : 0)},
                          gets ? std::string_view{} : next_value()};
    if (!space_.sessions) return;
    Operation& operation = operations_[place];
    operation.tells_type = gets;
    if (gets) return;
    operation.content_type = kSessionType;
    operation.ttl = {Ttl::Kind::limited, 1000 * kSessionTtlSeconds};
  }

  std::string_view next_value() {
    if (space_.samples.empty()) return values_.next();
    return space_.samples[next_sample_++ % space_.samples.size()];
  }

  KeySpace space_;
  Mix mix_;
  Random random_;
  Values values_;
  std::optional<Zipfian> zipfian_;
  std::string keys_;
  std::vector<Operation> operations_;
  std::vector<std::uint32_t> order_;  // empty: ascending
  std::uint64_t next_ = 0;
  std::size_t next_sample_ = 0;
};

/// Whether a result's value has the length that one of such a load may have.
inline bool has_length(std::size_t bytes, Mix mix, std::size_t value_bytes) {
  if (bytes == 0) return mix != Mix::gets;
  return (mix == Mix::gets || is_mixed(mix)) && is_value_length(bytes, value_bytes);
}

}  // namespace dkv::bench
