#include "topology/access/token_expiry.hpp"

#include <algorithm>
#include <array>
#include <ctime>

namespace dkv {

namespace {

/// As rpc::Control::amount of a rotation.
constexpr std::uint64_t kRemovesExpiry = 1;

}  // namespace

std::uint64_t unix_seconds() {
  return static_cast<std::uint64_t>(std::max<std::time_t>(std::time(nullptr), 0));
}

std::string expiry_text(std::uint64_t time) {
  const auto seconds = static_cast<std::time_t>(time);
  std::tm parts{};
  std::array<char, 32> text{};
  if (::gmtime_r(&seconds, &parts) != nullptr) std::strftime(text.data(), text.size(), "%FT%TZ", &parts);
  return text.data();
}

std::string describe_expiry(const User& user, std::uint64_t now) {
  return "the token of user " + user.name + (has_expired(user, now) ? " expired at " : " expires at ") +
         expiry_text(user.expires_at_s);
}

void set_expiry(rpc::Control& command, std::uint64_t time) {
  command.user.expires_at_s = time;
  command.amount = time == 0 && command.action == rpc::ControlAction::rotate_token ? kRemovesExpiry : 0;
}

std::uint64_t expiry_after(const rpc::Control& command, std::uint64_t before) {
  if (command.user.expires_at_s != 0) return command.user.expires_at_s;
  return command.amount == kRemovesExpiry ? 0 : before;
}

Result<void> check_new_token_works(const rpc::Control& command, const User& before, std::uint64_t now) {
  if (command.action != rpc::ControlAction::rotate_token || !has_expired(before, now) ||
      expiry_after(command, before.expires_at_s) != before.expires_at_s)
    return {};
  return Error{Errc::bad_request, describe_expiry(before, now) +
                                      ", and a rotation keeps that time. Give a new one, such as --expires "
                                      "90d or ?expires=90d"};
}

}  // namespace dkv
