#include "gateway/server/http/queues/queue_list.hpp"

#include <algorithm>
#include <fmt/core.h>
#include <set>

#include "gateway/server/http/admin/ask_node.hpp"
#include "gateway/server/http/queues/queue_request.hpp"
#include "messages/authorizer.hpp"
#include "messages/try.hpp"
#include "topology/codec.hpp"
#include "topology/members.hpp"

namespace dkv::http {

namespace {

/// These bound what one list costs the cluster. The times are from its start, and end before clients give up.
constexpr std::size_t kMaxSearchedKeys = 2'000'000;
constexpr std::size_t kMaxListedQueues = 10'000;
constexpr std::chrono::seconds kQueueSearchTime{5};
constexpr std::chrono::seconds kQueueListTime{8};

/// A monitor needs no grant, because only names and figures reach the list.
jobs::Scanner counting_scanner(const Context& context, const Request& request) {
  if (!authorize(request.caller, UserRole::monitor)) return queue_scanner(context, request);
  return [&](ScanOptions options) {
    options.sender = request.sender;
    options.fails_fast = true;
    return context.backend.scan_for_queue_counts(options);
  };
}

class QueueLister {
 public:
  /// Both must outlive it.
  QueueLister(const Context& context, const Request& request) : context_(context), request_(request) {}

  /// For a user, only the parts of the folder that its grants cover.
  void add_folder(const std::string& folder) {
    if (sees_counts(folder)) return add_prefix(folder, folder);
    for (const Grant& grant : request_.caller->grants) {
      if (grant.prefix.starts_with(folder)) add_prefix(folder, grant.prefix);
    }
  }

  QueueList run() && {
    search();
    for (const auto& [name, queue] : found_) {
      if (list_.queues.size() == kMaxListedQueues ||
          std::chrono::steady_clock::now() >= began_ + kQueueListTime) {
        note_gap(fmt::format("only {} queues could be counted; list smaller folders", list_.queues.size()));
        break;
      }
      if (const auto counts = jobs::count_jobs(scan_, queue, jobs::now_us())) {
        list_.queues.emplace(name, *counts);
      } else if (list_.incomplete.empty()) {
        note_gap(fmt::format("queue {} could not be counted: {}", name,
                             describe_failure(slot_of(queue.base()), counts.error())));
      }
    }
    if (has_failed_) note_gap("the search failed on a shard; run distrikv status");
    return std::move(list_);
  }

 private:
  bool sees_counts(const std::string& prefix) const {
    return authorize(request_.caller, UserRole::monitor) || authorize_watch(request_.caller, prefix);
  }

  void add_prefix(const std::string& folder, const std::string& prefix) {
    ScanOptions range;
    // The delimiter is sought behind the scan's prefix, which a grant on one queue would include.
    range.prefix = folder;
    range.start = prefix;
    range.end = behind_prefix(prefix);
    range.delimiter = jobs::Queue::kBaseEnd;  // so all keys of a queue are one item
    range.keys_only = true;
    range.limit = kMaxScanItems;
    ranges_.emplace(prefix.size(), std::move(range));
  }

  /// Breadth first, so that a crowded prefix does not hide the queues behind it. After a full page, the keys
  /// that share one more byte with its end are put off.
  void search() {
    for (std::size_t keys = 0; !ranges_.empty();) {
      if (keys >= kMaxSearchedKeys || found_.size() > kMaxListedQueues ||
          std::chrono::steady_clock::now() >= began_ + kQueueSearchTime)
        return note_gap(
            fmt::format("the search ended after {} keys; list the folders that have queues", keys));
      const std::size_t depth = ranges_.begin()->first;
      ScanOptions range = std::move(ranges_.extract(ranges_.begin()).mapped());
      const auto page = scan_(range);
      if (!page) {
        retry_by_shard(depth, range, page.error());
        continue;
      }
      keys += page->items.size();
      for (const rpc::ScanItem& item : page->items) {
        if (const auto queue = jobs::Queue::with_base(item.key); queue && sees_counts(item.key))
          found_.emplace(queue->name(), *queue);
      }
      if (!page->cursor.empty()) split(depth, std::move(range), page->cursor);
    }
  }

  /// The keys of `range` share their first `depth` bytes.
  void split(std::size_t depth, ScanOptions range, const std::string& cursor) {
    range.start = cursor;
    const std::string middle = behind_prefix(cursor.substr(0, depth + 1));
    if (!middle.empty() && (range.end.empty() || middle < range.end)) {
      ranges_.emplace(depth, range)->second.start = middle;
      range.end = middle;
    }
    ranges_.emplace(std::min(depth + 1, cursor.size()), std::move(range));
  }

  /// A scan of all shards fails if one does. That one must not hide the queues of the others.
  void retry_by_shard(std::size_t depth, ScanOptions range, const Error& error) {
    has_failed_ = true;
    if (range.only_shard_of) return note_gap(describe_failure(*range.only_shard_of, error));
    const auto topology = ask_topology();
    std::set<ShardId> shards;
    for (std::uint16_t slot = 0; topology && slot < kWireSlots; ++slot) {
      range.only_shard_of = SlotId{slot};
      if (shards.insert(topology->slots[slot]).second) ranges_.emplace(depth, range);
    }
  }

  /// The client's own words for a silent shard have only an address.
  std::string describe_failure(SlotId slot, const Error& error) const {
    const auto topology = ask_topology();
    if (!topology) return error.message + "; run distrikv status";
    const Moved owner = to_primary(*topology, *topology->find_shard(topology->slots[slot.value]));
    const bool is_silent = error.code == Errc::unavailable || error.code == Errc::repeat;
    return fmt::format("shard {} on node {} {}; run distrikv status", owner.shard_name, owner.node_name,
                       is_silent ? "does not answer" : "has failed: " + error.message);
  }

  Result<Topology> ask_topology() const {
    DKV_TRY(const auto reply, ask_node<rpc::TopologyReply>(context_, rpc::topology_request()));
    return decode_topology(reply.encoded);
  }

  void note_gap(std::string why) {
    if (list_.incomplete.empty()) list_.incomplete = std::move(why);
  }

  const Context& context_;
  const Request& request_;
  const jobs::Scanner scan_ = counting_scanner(context_, request_);
  const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
  std::multimap<std::size_t, ScanOptions> ranges_;  // still to be searched, by depth
  std::map<std::string, jobs::Queue> found_;
  QueueList list_;
  bool has_failed_ = false;  // a scan of the search
};

}  // namespace

Result<QueueList> list_queues(const Context& context, const Request& request,
                              const std::vector<std::string>& folders) {
  if (!request.body.empty()) return no_body_expected();
  if (authorize(request.caller, UserRole::monitor)) {
    if (const auto allowed = context.backend.admit_queue_counts(); !allowed) return allowed.error();
  }
  QueueLister lister(context, request);
  for (const std::string& folder : folders) {
    if (!folder.empty() && !folder.ends_with('/'))
      return Error{Errc::bad_request, "a folder must end with '/', as in shop/"};
    if (const auto queue = jobs::Queue::named(folder + 'q'); !queue)
      return Error{Errc::bad_request, "no queue can be in this folder: " + queue.error().message};
    lister.add_folder(folder);
  }
  return std::move(lister).run();
}

}  // namespace dkv::http
