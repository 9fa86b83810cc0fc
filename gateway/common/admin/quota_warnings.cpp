#include "gateway/common/admin/quota_warnings.hpp"

#include <algorithm>
#include <cctype>

#include "gateway/text/quota_text.hpp"

namespace dkv::admin {

namespace {

/// Why a prefix that no key has may be a mistake. Empty if it looks right.
std::string prefix_mistake(std::string_view prefix) {
  if (prefix.find("v1/files/") != std::string_view::npos || prefix.find("v1/kv/") != std::string_view::npos ||
      prefix.starts_with("ttl="))
    return "it is not a URL: /v1/files/ttl=7d/ccache/a1 is the key ccache/a1";
  if (prefix.starts_with('/')) return "it starts with a slash, unlike the key app/a of /v1/kv/app/a";
  if (prefix.ends_with('*')) return "a prefix is literal, so * is no wildcard";
  return {};
}

/// What a slip of the unit or a forgotten flag has done.
Warnings effect_of_change(const QuotaStatus& set, const std::vector<QuotaStatus>& before) {
  const auto old = std::ranges::find(before, set.prefix, &QuotaStatus::prefix);
  if (old == before.end()) {
    if (!set.evicts || set.evictable_bytes == 0 || set.bytes <= set.max_bytes) return {};
    return {{"evicting_now", "the keys use more than the quota, so keys are being evicted"}};
  }
  if (old->evicts && !set.evicts)
    return {{"eviction_off", "the quota no longer evicts, so it refuses writes once it is full"}};
  if (!set.evicts || old->bytes <= set.max_bytes || (old->evicts && old->max_bytes <= set.max_bytes))
    return {};
  return {{"evicting_now", "the keys used " + format_size(old->bytes) + " of " + format_size(old->max_bytes) +
                               " before, so those with a TTL are evicted until the rest fits"}};
}

}  // namespace

Warnings quota_warnings(const QuotaStatus& set, const std::vector<QuotaStatus>& all,
                        const std::vector<QuotaStatus>& before) {
  Warnings warnings = effect_of_change(set, before);
  if (set.evicts) {
    warnings.push_back({"keys_disposable",
                        (set.prefix.empty() ? "every key" : "every key under " + quota_subject(set.prefix)) +
                            " that has a TTL is now disposable, and may be deleted long before it expires"});
  }
  if (const std::uint64_t kept = set.bytes - (set.evicts ? set.evictable_bytes : 0); kept >= set.max_bytes) {
    warnings.push_back(
        {"quota_full", std::string(set.evicts ? "the keys that cannot be evicted" : "the keys") +
                           " already use " + format_size(kept) +
                           ", so writes that add data are refused. Reads and deletes still work"});
  }
  if (const std::string mistake = prefix_mistake(set.prefix); !mistake.empty() && set.keys == 0) {
    warnings.push_back({"prefix_mistake", "no key has this prefix, and " + mistake});
  } else if (!set.prefix.empty() && std::isalnum(static_cast<unsigned char>(set.prefix.back())) != 0) {
    warnings.push_back({"prefix_covers_more", "a prefix is literal, so the quota also covers keys such as " +
                                                  quota_subject(set.prefix + "-old/a")});
  }
  for (const QuotaStatus& other : all) {
    const bool is_outer = set.prefix.starts_with(other.prefix);
    if (other.prefix == set.prefix || (!is_outer && !other.prefix.starts_with(set.prefix))) continue;
    const QuotaStatus& outer = is_outer ? other : set;
    const QuotaStatus& inner = is_outer ? set : other;
    if (outer.max_bytes < inner.max_bytes) {
      warnings.push_back({"outer_quota_smaller", "the keys under " + quota_subject(inner.prefix) +
                                                     " cannot reach their " + format_size(inner.max_bytes) +
                                                     ", because the quota on " + quota_subject(outer.prefix) +
                                                     " is " + format_size(outer.max_bytes)});
    }
    if (outer.evicts && !inner.evicts) {
      warnings.push_back({"outer_quota_evicts", "the quota on " + quota_subject(outer.prefix) +
                                                    " also evicts keys under " +
                                                    quota_subject(inner.prefix)});
    }
  }
  return warnings;
}

}  // namespace dkv::admin
