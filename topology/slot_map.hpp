// The owner of each slot. It behaves like a std::array, but its 64 KiB are on the heap, because a thread
// keeps every page of its stack that it has ever used. A move copies, so a map always has all its slots.
#pragma once

#include <array>
#include <cstddef>
#include <memory>

#include "messages/ids.hpp"

namespace dkv {

inline constexpr std::size_t kSlotCount = 16384;

class SlotMap {
 public:
  using Array = std::array<ShardId, kSlotCount>;
  using value_type = ShardId;
  using size_type = std::size_t;
  using iterator = Array::iterator;
  using const_iterator = Array::const_iterator;

  /// No slot has an owner.
  SlotMap() : owners_(std::make_unique<Array>()) {}
  SlotMap(const SlotMap& other) : SlotMap(*other.owners_) {}
  SlotMap& operator=(const SlotMap& other) {
    if (this != &other) *owners_ = *other.owners_;
    return *this;
  }
  /// Programs written for earlier releases may name the array.
  SlotMap(const Array& owners) : owners_(std::make_unique<Array>(owners)) {}
  operator const Array&() const { return *owners_; }

  ShardId& operator[](std::size_t slot) { return (*owners_)[slot]; }
  const ShardId& operator[](std::size_t slot) const { return (*owners_)[slot]; }
  ShardId& at(std::size_t slot) { return owners_->at(slot); }
  const ShardId& at(std::size_t slot) const { return owners_->at(slot); }
  ShardId& front() { return owners_->front(); }
  const ShardId& front() const { return owners_->front(); }
  ShardId& back() { return owners_->back(); }
  const ShardId& back() const { return owners_->back(); }
  ShardId* data() { return owners_->data(); }
  const ShardId* data() const { return owners_->data(); }

  iterator begin() { return owners_->begin(); }
  iterator end() { return owners_->end(); }
  const_iterator begin() const { return cbegin(); }
  const_iterator end() const { return cend(); }
  const_iterator cbegin() const { return owners_->cbegin(); }
  const_iterator cend() const { return owners_->cend(); }
  Array::const_reverse_iterator rbegin() const { return owners_->crbegin(); }
  Array::const_reverse_iterator rend() const { return owners_->crend(); }

  constexpr std::size_t size() const { return kSlotCount; }
  constexpr bool empty() const { return false; }
  void fill(ShardId owner) { owners_->fill(owner); }
  bool operator==(const SlotMap& other) const { return *owners_ == *other.owners_; }

 private:
  std::unique_ptr<Array> owners_;  // never null
};

}  // namespace dkv
