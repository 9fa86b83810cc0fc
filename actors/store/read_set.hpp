// The keys that a request will look up, so that their pages can be fetched before it runs. It mirrors
// actors/execution. A key that it misses may block a request thread, but changes no result.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "actors/store/memtables.hpp"
#include "actors/store/reserved/reserved_summary.hpp"
#include "actors/store/store.hpp"
#include "messages/reserved/outcomes.hpp"
#include "messages/rpc.hpp"

namespace dkv {

class ReadSet {
 public:
  void clear();
  /// The added keys are valid as long as the request.
  void add(const rpc::Request& request, const ReservedSummary& reserved);
  /// Adds the content types that are needed and that `memtables` has not noted. Returns whether there are
  /// any.
  bool add_types(const Memtables& memtables);

  std::vector<HashedKey> records;             // read whole
  std::vector<HashedKey> heads;               // the value is not read
  std::vector<HashedKey> blind_puts;          // not looked up
  Store::Check check = Store::Check::header;  // the strictest that any of `heads` needs

 private:
  struct TypeUse {
    HashedKey key;
    OpCode code;
  };

  std::vector<TypeUse> type_uses_;
  bool adds_typed_slot_ = false;  // an earlier operation may
  std::deque<OutcomeKey> outcome_keys_;
  std::deque<std::string> type_keys_;
};

}  // namespace dkv
