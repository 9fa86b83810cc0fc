#include "actors/store/reserved/held_outcomes.hpp"

#include <algorithm>

namespace dkv {

namespace {
// Apart from its value.
constexpr std::size_t kHeldOutcomeBytes = 128;
// An empty queue, and its place in the table.
constexpr std::size_t kHeldClientBytes = 768;
}  // namespace

bool HeldOutcomes::fits(const Queue& queue, std::uint64_t number) const {
  return bytes_ < max_bytes_ && (queue.empty() || number > queue.back().number);
}

bool HeldOutcomes::accepts(OnceId id) const {
  const auto client = clients_.find(id.client_id);
  return client != clients_.end() && fits(client->second, id.number);
}

bool HeldOutcomes::add(std::string_view key, const Record& record) {
  const OnceId id = once_id_in(key);
  const auto client = clients_.find(id.client_id);
  if (client == clients_.end() || !fits(client->second, id.number)) return false;
  Queue& queue = client->second;
  queue.push_back({OutcomeKey(key), id.number, record.version, record.expires_ms, std::string(record.value)});
  bytes_ += kHeldOutcomeBytes + record.value.size();
  return true;
}

HeldOutcomes::Queue::const_iterator HeldOutcomes::locate(const Queue& queue, std::string_view key) {
  const std::uint64_t number = once_id_in(key).number;
  if (queue.empty() || number > queue.back().number) return queue.end();
  const auto found = std::ranges::lower_bound(queue, number, {}, &Held::number);
  return found->key.view() == key ? found : queue.end();
}

const HeldOutcomes::Held* HeldOutcomes::find(std::string_view key) const {
  const auto client = clients_.find(once_id_in(key).client_id);
  if (client == clients_.end()) return nullptr;
  const auto found = locate(client->second, key);
  return found == client->second.end() ? nullptr : &*found;
}

void HeldOutcomes::erase(std::string_view key) {
  const auto client = clients_.find(once_id_in(key).client_id);
  if (client == clients_.end()) return;
  const auto found = locate(client->second, key);
  if (found == client->second.end()) return;
  bytes_ -= kHeldOutcomeBytes + found->value.size();
  client->second.erase(found);
}

void HeldOutcomes::release(const Release& release, Memtable& to) {
  const auto client = clients_.find(release.client_id);
  if (client == clients_.end()) {
    if (clients_.size() * kHeldClientBytes < max_bytes_) clients_.try_emplace(release.client_id);
    return;
  }
  Queue& queue = client->second;
  while (!queue.empty() && queue.front().number < release.end)
    pop(queue, queue.front().number < release.first ? &to : nullptr);
}

void HeldOutcomes::spill(Memtable& to) {
  std::erase_if(clients_, [](const auto& one) { return one.second.empty(); });
  for (auto& [client_id, queue] : clients_) {
    while (!queue.empty()) pop(queue, &to);
  }
}

void HeldOutcomes::clear() {
  clients_.clear();
  bytes_ = 0;
}

void HeldOutcomes::pop(Queue& queue, Memtable* spill_to) {
  const Held& held = queue.front();
  if (spill_to != nullptr)
    spill_to->set_outcome(held.key.view(), {held.version, false, held.value, held.expires_ms});
  bytes_ -= kHeldOutcomeBytes + held.value.size();
  queue.pop_front();
}

}  // namespace dkv
