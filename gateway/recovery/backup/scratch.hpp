// An ordered map for the temporary data of a command, which need not fit in memory.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "messages/result.hpp"

namespace dkv::backup {

/// Keys have 1 to 480 bytes.
class Scratch {
 public:
  using Visitor = std::function<Result<void>(std::string_view key, std::string_view value)>;
  virtual ~Scratch() = default;
  /// No put follows a get() or for_each().
  virtual Result<void> put(std::string_view key, std::string_view value) = 0;
  /// The view is valid as long as the map.
  virtual Result<std::optional<std::string_view>> get(std::string_view key) = 0;
  /// In key order, until `visit` fails. `visit` may call get(). These views stay valid too.
  virtual Result<void> for_each(const Visitor& visit) = 0;
};

/// For small amounts. It has no errors of its own, and allows a put after a read.
class MemoryScratch final : public Scratch {
 public:
  /// About what an entry takes beside its key and value.
  static constexpr std::size_t kEntryBytes = 128;

  /// An estimate of its memory.
  std::size_t bytes() const { return bytes_; }

  Result<void> put(std::string_view key, std::string_view value) override {
    const auto [entry, is_new] = entries_.try_emplace(std::string(key));
    const std::size_t capacity = entry->second.capacity();
    entry->second = value;
    bytes_ += entry->second.capacity() - capacity + (is_new ? key.size() + kEntryBytes : 0);
    return {};
  }
  Result<std::optional<std::string_view>> get(std::string_view key) override {
    const auto found = entries_.find(key);
    return found == entries_.end() ? std::nullopt : std::optional<std::string_view>(found->second);
  }
  Result<void> for_each(const Visitor& visit) override {
    for (const auto& [key, value] : entries_) {
      if (auto visited = visit(key, value); !visited) return visited;
    }
    return {};
  }

 private:
  std::map<std::string, std::string, std::less<>> entries_;
  std::size_t bytes_ = 0;
};

}  // namespace dkv::backup
