// A switch for one safety rule. Mutation tests turn a rule off to prove that the simulator detects its
// absence.
#pragma once

namespace dkv {

/// Always on in the shipped programs: it cannot be made from a bool, and they do not link disabled().
class SafetyRule {
 public:
  constexpr SafetyRule() = default;

  /// Defined only in tests/sim, so a call from product code fails to link.
  static SafetyRule disabled();

  constexpr operator bool() const { return !is_disabled_; }

 private:
  bool is_disabled_ = false;
};

}  // namespace dkv
