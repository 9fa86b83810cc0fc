// What may be sent again: the rule that every client keeps, of whatever language. messages/README.md states
// it, and the section `answers` of messages/vectors.json has all of it.
#pragma once

#include <cstdint>

#include "messages/result.hpp"

namespace dkv {

/// What the answer to an operation means for it.
enum class Verdict : std::uint8_t {
  is_result,   ///< this is what became of it
  send_again,  ///< it was not done, or may be done twice
  is_unknown,  ///< its result is Errc::unknown_outcome, whatever this answer says
};

/// What is asked, as far as it decides that. An atomic batch is one thing.
enum class Repeatable : std::uint8_t {
  no,           ///< a write without a name
  yes,          ///< it writes nothing, or has a name, by which it is done once (messages/once.hpp)
  and_pending,  ///< likewise; but it was sent before without an answer, and may have been done then
};

/// Silence, until a client has waited for long enough, counts as Errc::unknown_outcome.
constexpr Verdict judge(Errc code, Repeatable repeatable) {
  switch (code) {  // without a default: the compiler names what is missing
    case Errc::ok:
    case Errc::not_found:
    case Errc::condition_failed:
    case Errc::not_a_counter:
    case Errc::reused:
    case Errc::lease_ended:
    case Errc::aborted:
    case Errc::bad_request:
    case Errc::too_large:
      return Verdict::is_result;
    case Errc::moved:
    case Errc::overloaded:
    case Errc::unavailable:
    case Errc::repeat:
      return Verdict::send_again;
    case Errc::unknown_outcome:
      return repeatable == Repeatable::no ? Verdict::is_result : Verdict::send_again;
    case Errc::wrong_version:
    case Errc::disk_full:
    case Errc::io_error:
    case Errc::corrupt:
    case Errc::in_use:
    case Errc::internal:
    case Errc::unauthenticated:
    case Errc::forbidden:
      break;
  }
  // It speaks of this attempt, and not of those before; so does a code that is not known.
  return repeatable == Repeatable::and_pending ? Verdict::is_unknown : Verdict::is_result;
}

}  // namespace dkv
