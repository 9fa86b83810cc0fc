#include "gateway/server/http/server/call_stream/unfinished_messages.hpp"

#include <algorithm>

namespace dkv::http {

Clock::time_point UnfinishedMessages::count(CallStream& stream, Clock::time_point now) {
  const CallReader& reader = stream.reader();
  Message& message = messages_[&stream];
  if (!message.memory || message.number != reader.messages()) {
    message.number = reader.messages();
    message.deadline = now + shared_.limits.transfer_timeout;
  }
  memory_bytes_ += reader.buffer_bytes() - message.memory.amount();
  shared_.waiting_bodies.count(message.memory, stream.held()->exchange().sender, reader.buffer_bytes());
  return message.deadline;
}

void UnfinishedMessages::forget(CallStream& stream) {
  const auto found = messages_.find(&stream);
  if (found == messages_.end()) return;
  memory_bytes_ -= found->second.memory.amount();
  messages_.erase(found);
}

CallStream* UnfinishedMessages::next_to_drop() const {
  if (messages_.size() <= 1 || memory_bytes_ <= shared_.waiting_bodies.budget()->limit() / 2 / loops_)
    return nullptr;
  return std::ranges::min_element(messages_, {}, [](const auto& one) { return one.second.deadline; })->first;
}

}  // namespace dkv::http
