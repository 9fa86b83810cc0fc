#include "gateway/server/http/admin/quotas.hpp"

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>

#include "gateway/common/json/cluster_json.hpp"
#include "gateway/common/json/json.hpp"
#include "gateway/common/json/prefix_usage.hpp"
#include "gateway/server/http/admin/ask_node.hpp"
#include "gateway/server/http/admin/node_channel.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/text/quota_text.hpp"

namespace dkv::http {

namespace {

/// Bounds the answer of /v1/usage.
constexpr std::uint64_t kMaxUsageEntries = 1000;

Result<std::vector<QuotaStatus>> visible_quotas(const Context& context, const Caller& caller) {
  rpc::Request request;
  request.type = rpc::Type::status;
  request.with_disk = request.with_problems = request.reads_format_8 = request.only_quotas = true;
  request.caller = caller;
  auto status = ask_node<NodeStatus>(context, std::move(request));
  if (!status) return status.error();
  return std::move(status->quotas);
}

/// An unset shell variable must not stand for every key.
Result<std::string> read_quota_prefix(const Context& context, const Parameters& parameters) {
  const auto is_all = read_confirmation(parameters, "all");
  if (!is_all) return is_all.error();
  if (!context.name || context.name->empty() == *is_all) return context.name;
  return Error{Errc::bad_request, *is_all ? "give either a prefix or all=true"
                                          : "the prefix is empty; for a quota on all keys, add all=true"};
}

Result<Quota> read_new_quota(const Context& context, const Target& target) {
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"size", "evict", "all"}); !added) return added.error();
  const auto prefix = read_quota_prefix(context, parameters);
  if (!prefix) return prefix.error();
  const std::string* size = parameters.find("size");
  if (size == nullptr)
    return Error{Errc::bad_request, "the parameter 'size' is missing; give a size such as 10GiB"};
  const auto bytes = read_quota_size(*size);
  if (!bytes) return bytes.error();
  const auto evicts = read_confirmation(parameters, "evict");
  if (!evicts) return evicts.error();
  return Quota{*prefix, *bytes, *evicts};
}

Result<UsageQuery> read_usage_query(const Parameters& parameters) {
  const std::string* prefix = parameters.find("prefix");
  UsageQuery query{prefix != nullptr ? *prefix : "", parameters.values("delimiter")};
  if (query.prefix.size() > kMaxKeyBytes)
    return Error{Errc::bad_request, "the parameter 'prefix' exceeds the maximum key length"};
  if (query.delimiters.size() > kMaxUsageDelimiters || std::ranges::count(query.delimiters, "") != 0)
    return Error{Errc::bad_request, "the parameter 'delimiter' must not be empty, or appear over 8 times"};
  const auto depth = read_whole_number(parameters, "depth", kMaxUsageDepth, query.depth);
  if (!depth) return depth.error();
  query.depth = *depth;
  const auto limit = read_whole_number(parameters, "limit", kMaxUsageEntries, query.limit);
  if (!limit) return limit.error();
  query.limit = *limit;
  const std::string* sort = parameters.find("sort");
  if (sort != nullptr && *sort != "bytes" && *sort != "keys")
    return Error{Errc::bad_request, "the parameter 'sort' must be bytes or keys"};
  query.sorts_by_keys = sort != nullptr && *sort == "keys";
  return query;
}

/// Begins no page after half the call timeout.
Result<PrefixUsage> measure_usage(const Context& context, const Request& request, const Target& target) {
  Parameters parameters("delimiter");
  const auto added =
      parameters.add(target.query, {"prefix", "delimiter", "depth", "limit", "sort", "max_keys", "cursor"});
  const auto query = added ? read_usage_query(parameters) : added.error();
  if (!query) return query.error();
  const auto max_keys = read_whole_number(parameters, "max_keys", INT64_MAX, INT64_MAX);
  if (!max_keys) return max_keys.error();
  PrefixUsage usage(*query);
  if (const std::string* cursor = parameters.find("cursor")) {
    if (auto resumed = usage.resume(*cursor); !resumed) return resumed.error();
  }
  const std::uint64_t earlier = usage.total().keys;
  const auto until = std::chrono::steady_clock::now() + context.options.call_timeout / 2;
  do {
    ScanOptions next = usage.next_page();
    next.sender = request.sender;
    next.fails_fast = usage.total().keys == earlier;
    const auto page = context.backend.scan(next);
    if (auto counted = page ? usage.add(*page) : page.error(); !counted) return counted.error();
  } while (!usage.is_complete() && usage.total().keys - earlier < *max_keys &&
           std::chrono::steady_clock::now() < until);
  return usage;
}

}  // namespace

Answer handle_list_quotas(const Context& context, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  if (!request.body.empty()) return answer_to(no_body_expected());
  const auto quotas = visible_quotas(context, request.caller);
  if (!quotas) return answer_to(quotas.error());
  const nlohmann::ordered_json json{{"quotas", quotas_json(*quotas, false)}};
  return json_answer(json_text(json));
}

Answer handle_set_quota(const Context& context, const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  const auto quota = read_new_quota(context, target);
  if (!quota) return answer_to(quota.error());
  NodeChannel channel(context);
  return outcome_answer(admin::set_quota(channel, *quota));
}

Answer handle_remove_quota(const Context& context, const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  Parameters parameters;
  const auto added = parameters.add(target.query, {"all"});
  const auto prefix = added ? read_quota_prefix(context, parameters) : added.error();
  if (!prefix) return answer_to(prefix.error());
  NodeChannel channel(context);
  return outcome_answer(admin::remove_quota(channel, *prefix));
}

Answer handle_usage(const Context& context, const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  auto usage = measure_usage(context, request, target);
  if (!usage) return answer_to_failed_scan(usage.error());
  const auto visible = visible_quotas(context, request.caller);
  if (!visible) return answer_to(visible.error());
  const std::vector<Quota> quotas = quotas_touching(*visible, usage->total().name);
  return json_answer(json_text(usage_json(*usage, quotas)));
}

}  // namespace dkv::http
