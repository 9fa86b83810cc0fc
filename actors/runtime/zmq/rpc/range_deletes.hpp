// Recognizes range deletes on the `rpc` port, for the audit log. The protocol has no request for them: a
// client lists the keys of a range without their values, and then deletes them in batches.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "messages/rpc.hpp"
#include "messages/scan.hpp"

namespace dkv::runtime {

class RangeDeletes {
 public:
  /// Takes each authorized request. Returns the listed range when the connection first deletes keys in it.
  std::optional<KeyRange> observe(std::string_view connection, const rpc::Request& request);

 private:
  struct Listing {
    KeyRange range;
    std::uint64_t last_use = 0;
    bool is_reported = false;
  };

  void note_listing(std::string_view connection, const rpc::Scan& scan);

  std::map<std::string, Listing, std::less<>> listings_;  // the last one of each connection
  std::uint64_t scans_ = 0;
};

}  // namespace dkv::runtime
