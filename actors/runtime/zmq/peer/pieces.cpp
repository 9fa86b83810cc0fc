#include "actors/runtime/zmq/peer/pieces.hpp"

#include <algorithm>
#include <utility>

namespace dkv::runtime {

namespace {

/// Bytes of large messages that wait for one node: some of the largest answers, one for each puller. Past it
/// they are dropped, as for a node that is away.
constexpr std::size_t kMaxWaitingBytes = std::size_t{64} << 20;
constexpr std::size_t kWidestWindow = std::size_t{4} << 20;
/// What leaves behind the pieces waits for so long, and for one piece, on a slow link.
constexpr Duration kMostQueue = 50ms;
/// After such a pause the link may have become slow. It is shorter than the time in which a subscriber gives
/// up on a slow frame and pulls it. TCP starts slowly again after about the same pause.
constexpr Duration kIdle = 250ms;
/// A piece that is without a receipt for so long is lost.
constexpr Duration kPatience = 2s;
/// Enough to read the largest answer again.
constexpr Duration kAnswerMemory = 1s;
constexpr Duration kArrivalNoticeInterval = 500ms;
constexpr Duration kSlowAnswerReportInterval = 200ms;

}  // namespace

bool PieceSender::add(std::string message, const Question& question, TimePoint now) {
  give_up_lost(now);
  const auto answers_it = [&](const Message& one) { return one.question == question; };
  std::erase_if(just_answered_, [&](const auto& one) { return now - one.second > kAnswerMemory; });
  if (question != Question{} &&
      (just_answered_.contains(question) || std::ranges::any_of(messages_, answers_it)))
    return true;
  if (waiting_bytes_ + message.size() > kMaxWaitingBytes) return false;
  waiting_bytes_ += message.size();
  messages_.push_back({++last_number_, std::move(message), question, now});
  return true;
}

std::optional<peer::Piece> PieceSender::next(TimePoint now) {
  give_up_lost(now);
  const auto message = std::find_if(messages_.begin(), messages_.end(),
                                    [](const Message& one) { return one.sent < one.bytes.size(); });
  if (message == messages_.end()) return std::nullopt;
  if (under_way_.empty()) {
    least_delay_ = Duration::max();
    if (now - last_receipt_at_ > kIdle) window_ = kSmallestPiece;
  }
  is_window_full_ = under_way_bytes_ >= window_;
  if (is_window_full_) return std::nullopt;
  const std::size_t size = std::min(std::clamp(window_ / 4, kSmallestPiece, peer::kMaxPieceBytes),
                                    message->bytes.size() - message->sent);
  peer::Piece piece{message->number, message->bytes.size(), message->sent,
                    message->bytes.substr(message->sent, size)};
  message->began = std::min(message->began, now);
  message->sent += size;
  under_way_.push_back({{message->number, message->sent}, size, now, received_});
  under_way_bytes_ += size;
  return piece;
}

void PieceSender::got(const peer::PieceReceipt& receipt, TimePoint now) {
  const auto piece = std::ranges::find(under_way_, receipt, &Sent::receipt);
  if (piece == under_way_.end()) return;
  // Pieces arrive in order: of those before it only the receipts were lost.
  for (auto one = under_way_.begin(); one <= piece; ++one) {
    under_way_bytes_ -= one->size;
    received_ += one->size;
  }
  adapt(*piece, now);
  last_receipt_at_ = now;
  under_way_.erase(under_way_.begin(), piece + 1);
  while (!messages_.empty() &&
         (messages_.front().number < receipt.message ||
          (messages_.front().number == receipt.message && messages_.front().bytes.size() == receipt.upto))) {
    waiting_bytes_ -= messages_.front().bytes.size();
    if (now - messages_.front().began >= kSlowAnswer) just_answered_[messages_.front().question] = now;
    messages_.pop_front();
  }
}

std::vector<Question> PieceSender::report_slow_answers(TimePoint now) {
  std::vector<Question> slow;
  if (now != last_receipt_at_ || now - reported_at_ < kSlowAnswerReportInterval) return slow;
  reported_at_ = now;
  for (const Message& message : messages_) {
    if (now - message.added_at >= kSlowAnswer) slow.push_back(message.question);
  }
  return slow;
}

void PieceSender::give_up_lost(TimePoint now) {
  if (!under_way_.empty() && now - under_way_.front().at > kPatience) clear();
}

/// As much as passes in the time that a piece takes without a queue, and in kMostQueue. At most twice as much
/// each time that all under way has come: a link that is shaped lets the first bytes pass at any speed.
void PieceSender::adapt(const Sent& piece, TimePoint now) {
  using Seconds = std::chrono::duration<double>;
  const Duration delay = std::max<Duration>(now - piece.at, 1us);
  least_delay_ = std::min(least_delay_, delay);
  const double rate = static_cast<double>(received_ - piece.received_before) / Seconds(delay).count();
  const auto wanted = static_cast<std::size_t>(rate * Seconds(least_delay_ + kMostQueue).count());
  if (is_window_full_ || wanted > window_)
    window_ = std::clamp(std::min(wanted, window_ + piece.size), kSmallestPiece, kWidestWindow);
}

void PieceSender::clear() {
  messages_.clear();
  waiting_bytes_ = 0;
  under_way_.clear();
  under_way_bytes_ = 0;
}

std::optional<std::string> PieceReceiver::take(const peer::Piece& piece,
                                               std::optional<peer::PieceReceipt>& receipt) {
  if (piece.offset == 0) {
    number_ = piece.message;
    bytes_.clear();
    bytes_.reserve(piece.size);
  }
  if (piece.message != number_ || piece.offset != bytes_.size()) return std::nullopt;
  bytes_ += piece.bytes;
  receipt = {number_, bytes_.size()};
  if (bytes_.size() < piece.size) return std::nullopt;
  return std::exchange(bytes_, {});
}

bool PieceReceiver::is_notice_due(TimePoint now) {
  if (now - noticed_at_ < kArrivalNoticeInterval) return false;
  return now - std::exchange(noticed_at_, now) < kPatience;
}

}  // namespace dkv::runtime
