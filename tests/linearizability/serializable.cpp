#include "tests/linearizability/serializable.hpp"

#include <algorithm>
#include <deque>
#include <random>
#include <unordered_set>

#include "messages/rpc.hpp"
#include "tests/linearizability/model.hpp"

namespace dkv::linear {

namespace {

// A valid history needs about one state for each write.
constexpr std::size_t kMaxSerialStates = 100'000;
constexpr std::size_t kMaxExplained = 12;  // transactions

/// One key of the plain map.
struct Cell {
  std::optional<std::string> value;
  Position version;  // zero if it is missing, or if a batch that fails has written it
  std::string_view type;
  Time expires = Time::max();
  std::size_t writes = 0;  // that have happened
};

bool is_satisfied(const Condition& condition, const Cell& cell) {
  switch (condition.kind) {
    case Condition::Kind::none:
      return true;
    case Condition::Kind::version:
      return cell.value && cell.version == condition.version;
    case Condition::Kind::exists:
      return cell.value.has_value();
    case Condition::Kind::missing:
      return !cell.value;
    case Condition::Kind::value:
      return cell.value == condition.value;
  }
  return false;
}

/// Runs an operation on one key. It has written if it is a write and returns ok. Sets no version.
Errc run_on(Cell& cell, const dkv::Operation& operation, Time now) {
  if (!is_satisfied(operation.condition, cell)) return Errc::condition_failed;
  if (!cell.value && (operation.code == OpCode::get || kind_of(operation.code).needs_record))
    return Errc::not_found;
  const Time expires = operation.ttl.kind == Ttl::Kind::limited
                           ? now + std::chrono::milliseconds(operation.ttl.ms)
                           : Time::max();
  switch (operation.code) {
    default:  // a read, or an operation on a lease
      break;
    case OpCode::put:
      cell.value = operation.value;
      cell.type = operation.content_type;
      if (operation.ttl.kind != Ttl::Kind::keep) cell.expires = expires;
      break;
    case OpCode::remove:
      cell = {.value = std::nullopt, .version = {}, .type = {}, .writes = cell.writes};
      break;
    case OpCode::touch:
      cell.expires = expires;
      break;
    case OpCode::increment: {
      const std::optional<std::int64_t> number = cell.value ? number_in(*cell.value) : 0;
      if (!number) return Errc::not_a_counter;
      const std::int64_t sum = *number + operation.amount;
      if (sum < operation.bounds.min || sum > operation.bounds.max) return Errc::condition_failed;
      if (!cell.value) cell.expires = expires;
      cell.value = std::to_string(sum);
      cell.type = {};
    }
  }
  return Errc::ok;
}

/// The index of the operation that failed the batch, or the number of results.
std::size_t failure_in(const Transaction& transaction) {
  const auto failed = std::ranges::find_if(transaction.results, [](const OperationResult& result) {
    return !is_answer(result.code) && result.code != Errc::aborted;
  });
  return static_cast<std::size_t>(failed - transaction.results.begin());
}

bool has_written(const Transaction& transaction) {
  for (std::size_t i = 0; i < transaction.results.size(); ++i) {
    if (writes(transaction.operations[i]) && transaction.results[i].code == Errc::ok) return true;
  }
  return false;
}

std::string in_ms_text(Time time) {
  const auto us = std::chrono::duration_cast<std::chrono::microseconds>(time).count();
  return std::to_string(us / 1000) + "." + std::to_string(1000 + us % 1000).substr(1);
}

class SerialSearch {
 public:
  SerialSearch(std::span<const Transaction> history, const Writes& writes, Time clock_error)
      : history_(history), writes_(writes), clock_error_(clock_error) {
    std::mt19937_64 random;
    for (const Transaction& transaction : history) {
      marks_.push_back(random());
      for (const dkv::Operation& operation : transaction.operations) {
        if (!operation.is_prefix) writes_.try_emplace(std::string(operation.key));
      }
      if (!transaction.is_refused)
        (transaction.results.empty() ? unknown_ : answered_).push_back(&transaction);
    }
    std::ranges::stable_sort(answered_, {}, &Transaction::invoked);
    for (const auto& [key, of_key] : writes_) keys_.push_back({key, &of_key, random()});
  }

  std::string run() {
    if (std::string problem = learn_etags(); !problem.empty()) return problem;
    Order first;
    first.cells.resize(keys_.size());
    push(std::move(first));
    while (!stack_.empty() && seen_.size() < kMaxSerialStates) {
      if (is_complete(stack_.back())) return {};
      if (!extend(stack_.back())) stack_.pop_back();
    }
    return explain_longest();
  }

 private:
  using Cells = std::vector<Cell>;  // as `keys_`
  using Versions = std::vector<std::pair<std::string, Position>>;
  struct Key {
    std::string_view name;
    const std::vector<Write>* writes;
    std::uint64_t mark;
  };
  /// The beginning of a serial order.
  struct Order {
    Cells cells;
    std::vector<const Transaction*> open;     // answered ones that may be next
    std::size_t called = 0;                   // of `answered_`, those that are open or have run
    std::vector<const Transaction*> guessed;  // unknown ones that have run
    std::uint64_t hash = 0;                   // of all that has run
    std::size_t length = 0;
    std::size_t choice = 0;  // the next one to try
  };

  /// An ETag must stand for one set of records.
  std::string learn_etags() {
    etags_[{}] = {};
    for (const Transaction* transaction : answered_) {
      for (std::size_t i = 0; i < transaction->results.size(); ++i) {
        const dkv::Operation& operation = transaction->operations[i];
        const OperationResult& result = transaction->results[i];
        if (!operation.is_prefix || operation.code != OpCode::get || result.code != Errc::ok) continue;
        auto items = rpc::decode_items(result.value);
        if (!items) return "a prefix has malformed items: " + describe(*transaction);
        Versions versions;
        for (const rpc::ScanItem& item : *items) versions.emplace_back(item.key, item.version);
        if (etags_.try_emplace(result.version, versions).first->second != versions)
          return "one ETag stands for two states: " + describe(*transaction);
        items_[&result] = std::move(*items);
      }
    }
    return {};
  }

  // ---- one transaction. Each function returns why it cannot be next, or null.

  std::size_t index_of(std::string_view key) const {
    return static_cast<std::size_t>(std::ranges::lower_bound(keys_, key, {}, &Key::name) - keys_.begin());
  }

  const char* try_prefix(const dkv::Operation& operation, const OperationResult* result,
                         const Cells& cells) const {
    Versions versions;
    for (std::size_t i = index_of(operation.key);
         i < keys_.size() && keys_[i].name.starts_with(operation.key); ++i) {
      if (cells[i].value) versions.emplace_back(keys_[i].name, cells[i].version);
    }
    if (operation.code == OpCode::check) {
      const bool has_failed = result != nullptr && result->code == Errc::condition_failed;
      const bool matches = etags_.at(operation.condition.version) == versions;
      if (matches != has_failed) return nullptr;
      return matches ? "the prefix is unchanged" : "the prefix has changed";
    }
    if (result == nullptr) return nullptr;
    if (result->code != Errc::ok || etags_.at(result->version) != versions)
      return "the prefix has other records";
    for (const rpc::ScanItem& item : items_.at(result)) {
      const Cell& cell = cells[index_of(item.key)];
      if (item.value != cell.value || item.content_type != cell.type) return "the prefix has another value";
    }
    return nullptr;
  }

  static const char* compare(const dkv::Operation& operation, const OperationResult& result,
                             const Cell& cell) {
    if (kind_of(operation.code).answers_value && result.value != cell.value) return "the value differs";
    if (operation.code != OpCode::get) return nullptr;
    if ((result.ttl_ms != 0) != (cell.expires != Time::max())) return "the TTL differs";
    const std::string_view type = result.content_type ? std::string_view(*result.content_type) : "";
    return operation.tells_type && type != cell.type ? "the content type differs" : nullptr;
  }

  /// Only the failed operation says something about the state.
  const char* try_failure(const Transaction& transaction, std::size_t failed, const Cells& cells) const {
    const dkv::Operation& operation = transaction.operations[failed];
    const OperationResult& result = transaction.results[failed];
    if (operation.is_prefix) return try_prefix(operation, &result, cells);
    Cell cell = cells[index_of(operation.key)];
    bool is_written = false;
    for (const dkv::Operation& earlier : std::span(transaction.operations).first(failed)) {
      if (earlier.is_prefix || earlier.key != operation.key) continue;
      if (run_on(cell, earlier, transaction.invoked) != Errc::ok || !writes(earlier)) continue;
      is_written = true;
      cell.version = {};
    }
    if (run_on(cell, operation, transaction.invoked) != result.code) return "the operation does not fail so";
    const bool has_version = result.code == Errc::condition_failed && !is_written;
    return has_version && result.version != cell.version ? "the failure names another version" : nullptr;
  }

  const char* try_operation(const Transaction& transaction, std::size_t index, Cells& cells) const {
    const dkv::Operation& operation = transaction.operations[index];
    const OperationResult* result = transaction.results.empty() ? nullptr : &transaction.results[index];
    if (operation.is_prefix) return try_prefix(operation, result, cells);
    const std::size_t key = index_of(operation.key);
    Cell& cell = cells[key];
    const Errc code = run_on(cell, operation, transaction.invoked);
    if (!is_answer(code)) return "a condition fails";
    if (result != nullptr && result->code != code)
      return cell.value ? "the key exists" : "the key is missing";
    if (code != Errc::ok) return nullptr;
    Position version = cell.version;
    if (writes(operation)) {
      const std::vector<Write>& committed = *keys_[key].writes;
      if (cell.writes == committed.size() || committed[cell.writes].value != cell.value)
        return "its write is not the next committed one";
      version = committed[cell.writes++].version;
      if (cell.value) cell.version = version;
    }
    if (result == nullptr) return nullptr;
    if (result->version != version && (transaction.needs_versions || result->version != Position{}))
      return "the version differs";
    return compare(operation, *result, cell);
  }

  /// `cells` are meaningless after an obstacle.
  const char* try_transaction(const Transaction& transaction, Cells& cells) const {
    if (const std::size_t failed = failure_in(transaction); failed < transaction.results.size())
      return try_failure(transaction, failed, cells);
    for (std::size_t i = 0; i < transaction.operations.size(); ++i) {
      if (const char* obstacle = try_operation(transaction, i, cells)) return obstacle;
    }
    return nullptr;
  }

  // ---- the search

  /// Whatever is next must have been called by then.
  static Time deadline_of(const Order& order) {
    Time deadline = Time::max();
    for (const Transaction* open : order.open) deadline = std::min(deadline, open->returned);
    return deadline;
  }

  void append(Order& order, const Transaction* transaction) const {
    if (std::erase(order.open, transaction) == 0) order.guessed.push_back(transaction);
    order.hash ^= marks_[static_cast<std::size_t>(transaction - history_.data())];
    ++order.length;
  }

  /// First runs every read that fits, since that cannot hinder anything else.
  void push(Order order) {
    for (std::size_t tried = 0;;) {
      while (order.called < answered_.size() && answered_[order.called]->invoked <= deadline_of(order))
        order.open.push_back(answered_[order.called++]);
      if (tried == order.open.size()) break;
      const Transaction* open = order.open[tried];
      if (!has_written(*open) && fits_as_read(*open, order.cells)) {
        append(order, open);
      } else {
        ++tried;
      }
    }
    std::uint64_t hash = order.hash;
    for (std::size_t i = 0; i < keys_.size(); ++i) hash += keys_[i].mark * order.cells[i].writes;
    if (!seen_.insert(hash).second) return;
    order.choice = 0;
    if (order.length >= longest_.length) longest_ = order;
    stack_.push_back(std::move(order));
  }

  bool fits_as_read(const Transaction& transaction, Cells cells) const {
    return try_transaction(transaction, cells) == nullptr;
  }

  const Write* next_write(const Order& order, std::size_t key) const {
    const std::vector<Write>& committed = *keys_[key].writes;
    return order.cells[key].writes < committed.size() ? &committed[order.cells[key].writes] : nullptr;
  }

  bool try_expiry(const Order& order, std::size_t key) {
    const Write* next = next_write(order, key);
    const Cell& cell = order.cells[key];
    if (next == nullptr || next->value || cell.expires == Time::max()) return false;
    if (cell.expires - clock_error_ > deadline_of(order)) return false;
    Order longer = order;
    longer.cells[key] = {.value = std::nullopt, .version = {}, .type = {}, .writes = cell.writes + 1};
    ++longer.length;
    push(std::move(longer));
    return true;
  }

  bool try_writer(const Order& order, const Transaction* transaction) {
    Cells cells = order.cells;
    if (try_transaction(*transaction, cells) != nullptr) return false;
    if (std::ranges::equal(cells, order.cells, {}, &Cell::writes, &Cell::writes)) return false;
    Order longer = order;
    longer.cells = std::move(cells);
    append(longer, transaction);
    push(std::move(longer));
    return true;
  }

  /// Tries answered transactions, then expiries, then unknown ones. False if no choice is left.
  bool extend(Order& order) {
    const std::size_t expiries = order.open.size();
    const std::size_t guesses = expiries + keys_.size();
    const Time deadline = deadline_of(order);
    while (order.choice < guesses + unknown_.size()) {
      const std::size_t choice = order.choice++;
      if (choice < expiries) {
        if (try_writer(order, order.open[choice])) return true;
      } else if (choice < guesses) {
        if (try_expiry(order, choice - expiries)) return true;
      } else if (const Transaction* guess = unknown_[choice - guesses];
                 guess->invoked <= deadline && std::ranges::count(order.guessed, guess) == 0) {
        if (try_writer(order, guess)) return true;
      }
    }
    return false;
  }

  bool is_complete(const Order& order) const {
    for (std::size_t key = 0; key < keys_.size(); ++key) {
      if (next_write(order, key) != nullptr) return false;
    }
    return order.open.empty();
  }

  std::string explain_longest() const {
    std::string text = stack_.empty() ? "no serial order fits" : "undecided: too many orders to try";
    text += "; the longest has " + std::to_string(longest_.length) + " steps, and then:";
    for (std::size_t key = 0; key < keys_.size(); ++key) {
      const Cell& cell = longest_.cells[key];
      text += "\n    " + std::string(keys_[key].name) + " is " +
              (cell.value ? *cell.value + " of " + to_string(cell.version) : "missing");
      if (const Write* next = next_write(longest_, key))
        text += ", and becomes " + next->value.value_or("missing") + " at " + to_string(next->version);
      if (cell.expires != Time::max()) text += "; its TTL ends at " + in_ms_text(cell.expires) + " ms";
    }
    for (const Transaction* guess : std::span(unknown_).last(std::min(unknown_.size(), kMaxExplained))) {
      if (std::ranges::count(longest_.guessed, guess) == 0) text += "\n    unknown: " + describe(*guess);
    }
    for (const Transaction* open :
         std::span(longest_.open).first(std::min(longest_.open.size(), kMaxExplained))) {
      Cells cells = longest_.cells;
      const char* obstacle = try_transaction(*open, cells);
      text += "\n    " + std::string(obstacle == nullptr ? "a dead end" : obstacle) + ": " + describe(*open);
    }
    return text;
  }

  std::span<const Transaction> history_;
  Writes writes_;  // with every key that the history names
  Time clock_error_;
  std::vector<Key> keys_;
  std::vector<std::uint64_t> marks_;          // random, for each transaction
  std::vector<const Transaction*> answered_;  // in the order of their calls
  std::vector<const Transaction*> unknown_;
  std::map<Position, Versions> etags_;
  std::map<const OperationResult*, std::vector<rpc::ScanItem>> items_;
  std::deque<Order> stack_;
  std::unordered_set<std::uint64_t> seen_;
  Order longest_;
};

std::string describe_operation(const dkv::Operation& operation) {
  std::string text = std::string(kind_of(operation.code).name) + " " + std::string(operation.key);
  if (operation.is_prefix) text += "*";
  if (operation.code == OpCode::put) text += " " + std::string(operation.value);
  if (operation.code == OpCode::increment) text += " by " + std::to_string(operation.amount);
  if (operation.bounds != Bounds{})
    text += " within " + std::to_string(operation.bounds.min) + ".." + std::to_string(operation.bounds.max);
  if (operation.ttl.kind == Ttl::Kind::limited) text += " for " + std::to_string(operation.ttl.ms) + "ms";
  const Condition& condition = operation.condition;
  if (condition.kind == Condition::Kind::version) text += " if version " + to_string(condition.version);
  if (condition.kind == Condition::Kind::value) text += " if value " + std::string(condition.value);
  if (condition.kind == Condition::Kind::exists) text += " if it exists";
  if (condition.kind == Condition::Kind::missing) text += " if missing";
  return text;
}

std::string describe_result(const OperationResult& result, bool is_prefix) {
  std::string text = std::string(name_of(result.code)) + " " + to_string(result.version);
  if (!is_prefix) return result.value.empty() ? text : text + " " + result.value;
  if (const auto items = rpc::decode_items(result.value)) {
    for (const rpc::ScanItem& item : *items) text += " " + item.key + "=" + item.value;
  }
  return text;
}

}  // namespace

std::string check_serializable(std::span<const Transaction> history, const Writes& writes, Time clock_error) {
  return SerialSearch(history, writes, clock_error).run();
}

std::string describe(const Transaction& transaction) {
  std::string text = in_ms_text(transaction.invoked) + " to " +
                     (transaction.results.empty() ? "?" : in_ms_text(transaction.returned)) + " ms";
  if (transaction.is_refused) text += ", refused";
  for (std::size_t i = 0; i < transaction.operations.size(); ++i) {
    const dkv::Operation& operation = transaction.operations[i];
    text += "; " + describe_operation(operation);
    if (!transaction.results.empty())
      text += " -> " + describe_result(transaction.results[i], operation.is_prefix);
  }
  return text;
}

}  // namespace dkv::linear
