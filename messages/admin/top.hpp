// What a node reports of its sampled traffic and its resources. It is the body of an rpc reply of the type
// `top`. messages/README.md has the format.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "messages/result.hpp"

namespace dkv {

/// Keys and clients that are shown: by operations, and again by bytes. A node reports the maximum.
inline constexpr std::size_t kDefaultTopRows = 10;
inline constexpr std::size_t kMaxTopRows = 100;

/// Operations, and the bytes of their keys and values.
struct Load {
  std::uint64_t reads = 0;
  std::uint64_t writes = 0;
  std::uint64_t read_bytes = 0;
  std::uint64_t written_bytes = 0;
  std::uint64_t largest_value = 0;

  std::uint64_t operations() const { return reads + writes; }
  std::uint64_t bytes() const { return read_bytes + written_bytes; }
  void add(const Load& other);
  bool operator==(const Load&) const = default;
};

/// What a load is counted for. Each table uses some of the fields, and leaves the others empty.
struct LoadSubject {
  std::string key{};
  std::string shard{};
  std::string user{};
  std::string client{};  // an IP address
  auto operator<=>(const LoadSubject&) const = default;
};

struct LoadRow {
  LoadSubject subject;
  Load load;
  bool operator==(const LoadRow&) const = default;
};
using LoadRows = std::vector<LoadRow>;
using LoadTable = std::map<LoadSubject, Load>;

/// The `count` rows with the most operations and the `count` with the most bytes, each once, by descending
/// operations.
LoadRows busiest(LoadRows rows, std::size_t count);
LoadRows busiest(const LoadTable& table, std::size_t count);
/// The rows of a table of senders that are about `key`.
LoadRows senders_of(const LoadTable& senders, const std::string& key);

struct NodeResources {
  std::uint64_t cpu_ms = 0;      // since the process started
  std::uint64_t disk_bytes = 0;  // of the file system with the data folder; 0: unknown
  std::uint64_t disk_free_bytes = 0;
  bool operator==(const NodeResources&) const = default;
};

struct TopReport {
  NodeResources resources{};
  std::uint64_t sampled_ms = 0;  // the time that the rows cover
  LoadRows shards{};
  LoadRows clients{};     // by user and client
  bool has_keys = false;  // the caller may see them
  LoadRows keys{};        // by key and shard
  LoadRows senders{};     // of those keys: by key, user and client
  bool operator==(const TopReport&) const = default;
};

std::string encode(const TopReport& report);
/// Errors: internal.
Result<TopReport> decode_top_report(std::string_view bytes);

}  // namespace dkv
