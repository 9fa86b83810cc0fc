#include "actors/runtime/zmq/socket/counted_message.hpp"

#include "actors/runtime/zmq/hand_over.hpp"

namespace dkv::runtime {

namespace {

/// Keeps the bytes of a message alive, in one of the two members.
struct LentBytes {
  std::string owned;
  std::shared_ptr<const std::string> shared;
  std::shared_ptr<QueuedBytes> queued;
  std::size_t overhead;

  const std::string& bytes() const { return shared ? *shared : owned; }
};

/// libzmq calls this on any thread.
void release_lent(void* /*data*/, void* hint) {
  after_hand_over(hint);
  const std::unique_ptr<LentBytes> lent(static_cast<LentBytes*>(hint));
  lent->queued->remove(lent->bytes().size() + lent->overhead);
}

zmq::message_t lend(LentBytes source) {
  auto lent = std::make_unique<LentBytes>(std::move(source));
  const std::string& bytes = lent->bytes();
  // libzmq does not modify the bytes, but its interface has no const.
  zmq::message_t message(const_cast<char*>(bytes.data()), bytes.size(), &release_lent, lent.get());
  lent->queued->add(bytes.size() + lent->overhead);
  before_hand_over(lent.release());
  return message;
}

}  // namespace

zmq::message_t counted_message(std::string bytes, std::shared_ptr<QueuedBytes> queued, std::size_t overhead) {
  return lend({std::move(bytes), nullptr, std::move(queued), overhead});
}

zmq::message_t counted_message(std::shared_ptr<const std::string> bytes,
                               std::shared_ptr<QueuedBytes> queued) {
  return lend({{}, std::move(bytes), std::move(queued), 0});
}

}  // namespace dkv::runtime
