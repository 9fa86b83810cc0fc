// The keys that a request will look up, so that their pages can be fetched before it runs. It mirrors
// actors/execution. A key that it misses may block a request thread, but changes no result.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "actors/store/memtable.hpp"
#include "actors/store/reserved/highest_numbers.hpp"
#include "actors/store/store.hpp"
#include "messages/reserved/outcomes.hpp"
#include "messages/rpc.hpp"

namespace dkv {

class ReadSet {
 public:
  void clear();
  /// The added keys are valid as long as the request.
  void add(const rpc::Request& request, bool has_types, const HighestNumbers& numbers);

  std::vector<HashedKey> records;             // read whole
  std::vector<HashedKey> heads;               // the value is not read
  std::vector<HashedKey> blind_puts;          // not looked up
  Store::Check check = Store::Check::header;  // the strictest that any of `heads` needs

 private:
  std::deque<OutcomeKey> outcome_keys_;
  std::deque<std::string> type_keys_;
};

}  // namespace dkv
