#include "actors/runtime/zmq/socket/counted_message.hpp"

#include "actors/runtime/zmq/hand_over.hpp"

namespace dkv::runtime {

namespace {

/// Keeps the bytes of a message alive, in one of the two members.
struct LentBytes {
  std::string owned;
  std::shared_ptr<const std::string> shared;
  Reservation of_socket;
  Reservation of_connection{};
  std::string_view part{};  // of `shared`

  std::string_view bytes() const { return shared ? part : owned; }
};

/// libzmq calls this on any thread.
void release_lent(void* /*data*/, void* hint) {
  after_hand_over(hint);
  const std::unique_ptr<LentBytes> lent(static_cast<LentBytes*>(hint));
}

zmq::message_t lend(LentBytes&& source) {
  auto lent = std::make_unique<LentBytes>(std::move(source));
  const std::string_view bytes = lent->bytes();
  // libzmq does not modify the bytes, but its interface has no const.
  zmq::message_t message(const_cast<char*>(bytes.data()), bytes.size(), &release_lent, lent.get());
  before_hand_over(lent.release());
  return message;
}

}  // namespace

zmq::message_t counted_message(std::string bytes, BudgetPtr queued) {
  Reservation held(std::move(queued), 0, bytes.size());
  return lend({std::move(bytes), nullptr, std::move(held)});
}

zmq::message_t counted_message(std::shared_ptr<const std::string> whole, std::string_view part,
                               BudgetPtr queued) {
  Reservation held(std::move(queued), 0, part.size());
  return lend({{}, std::move(whole), std::move(held), {}, part});
}

zmq::message_t counted_message(std::string bytes, Reservation of_socket, Reservation of_connection) {
  return lend({std::move(bytes), nullptr, std::move(of_socket), std::move(of_connection)});
}

}  // namespace dkv::runtime
