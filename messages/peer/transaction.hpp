// The payloads of peer::TransactionStep. They are encoded apart from the message, because they may have far
// more tokens than a peer message.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "messages/operation.hpp"
#include "messages/peer/attempt.hpp"
#include "messages/planned_write.hpp"

namespace dkv::peer {

/// Of Prepare: one shard's operations.
struct Part {
  /// T14. Not zero: a prefix spans all slots, and the shard must agree on who owns them.
  std::uint64_t ownership = 0;
  bool is_last = false;                  // no other shard is asked, so its reads need no lock
  std::vector<std::uint32_t> indexes{};  // of each operation, in the batch
  std::vector<Operation> operations{};   // decoded ones are views into the payload
};

/// Of Vote.
struct Vote {
  std::vector<OperationResult> results{};  // one for each operation of the part
  std::vector<IntentVersion> intents{};
  std::uint64_t written_bytes = 0;
};

std::string encode(const Part& part);
std::string encode(const Vote& vote);
/// Of Applied.
std::string encode_versions(const std::vector<WrittenVersion>& versions);

/// Each returns nothing for malformed bytes.
std::optional<Part> decode_part(std::string_view bytes);
std::optional<Vote> decode_vote(std::string_view bytes);
std::optional<std::vector<WrittenVersion>> decode_versions(std::string_view bytes);

}  // namespace dkv::peer
