// The only way to turn a safety rule off. No shipped program links this library.
#include "actors/safety_rule.hpp"

#include <type_traits>

namespace dkv {

static_assert(SafetyRule{});
static_assert(!std::is_constructible_v<SafetyRule, bool> && !std::is_assignable_v<SafetyRule&, bool>);

SafetyRule SafetyRule::disabled() {
  SafetyRule rule;
  rule.is_disabled_ = true;
  return rule;
}

}  // namespace dkv
