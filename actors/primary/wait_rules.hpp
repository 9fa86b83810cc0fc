// The safety rules of waiting requests (README.md), clause by clause. Mutation tests can disable each.
#pragma once

#include "actors/safety_rule.hpp"

namespace dkv {

/// All true in the product.
struct WaitRules {
  SafetyRule idempotent{};      // K2: a waiting put leaves an outcome
  SafetyRule keeps_position{};  // K3: a put keeps its position between two repeats
  SafetyRule counts_waited{};   // K3: the time that it has waited elsewhere counts
  SafetyRule timeout_queues{};  // K3: it times out only while the key exists
  SafetyRule one_step{};        // W1: a get is compared with the key in the step that parks it
  SafetyRule expiry_wakes{};    // W2: an expiry, or the end of a lease, wakes like any change
  SafetyRule hold_wakes{};      // W2: so does a migration's hold
  SafetyRule answer_waits{};    // W3: the answer waits until what it shows is committed
};

}  // namespace dkv
