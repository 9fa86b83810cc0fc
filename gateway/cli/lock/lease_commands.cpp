// `distrikv lease create`, `renew`, `revoke`, `list` and `show`.
#include <algorithm>
#include <span>

#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/durations.hpp"
#include "gateway/cli/lock/lease_report.hpp"
#include "gateway/client/client.hpp"
#include "gateway/common/admin/users.hpp"
#include "gateway/common/json/leases.hpp"
#include "gateway/text/lease_text.hpp"
#include "messages/try.hpp"
#include "topology/access/credentials.hpp"

namespace dkv::cli {

namespace {

constexpr CommandGroup kLeaseGroup{"lease", "Create, list or revoke leases, which keep keys alive"};

constexpr int kLeaseQueriesPerDeadline = 4;
constexpr std::chrono::milliseconds kLeastLeaseQuery{500};

/// Otherwise one dead primary would use up the time that a failover needs.
ClientOptions for_one_lease_query(ClientOptions options) {
  options.deadline =
      std::max(options.deadline / kLeaseQueriesPerDeadline, std::min(options.deadline, kLeastLeaseQuery));
  return options;
}

class LeaseCommand : public Command {
 public:
  void declare(Usage& usage) override {
    usage.parsed("LEASE", "", lease_, read_lease_id, "The id that lease create printed").required();
  }

  Result<int> run(const GlobalOptions& options) final {
    const auto settings = client_options(options);
    if (!settings) return settings.error();
    return send(*settings, options.json);
  }

 protected:
  static Help help_of(const char* name, const char* summary, const char* examples) {
    return {.group = &kLeaseGroup,
            .name = name,
            .summary = summary,
            .examples = examples,
            .exit_codes =
                "0 success, 1 the lease has ended, 2 usage error or access denied, 3 cluster unavailable or "
                "outcome unknown"};
  }

  Result<int> finish(const Result<void>& done, bool json) const {
    if (!done) return done.error();
    if (json) print({{"lease", to_string(lease_)}, {"ttl_ms", lease_.ttl_ms}});
    return kOk;
  }

  LeaseId lease_;

 private:
  virtual Result<int> send(const ClientOptions& settings, bool json) = 0;
};

class CreateLeaseCommand final : public LeaseCommand {
  Help help() const override {
    return help_of("create", "Create a lease and print its id",
                   "lease=$(distrikv lease create 15s)\n"
                   "distrikv set web/a 10.0.0.7 --lease \"$lease\"\n");
  }

  void declare(Usage& usage) override {
    usage.parsed("TTL", "", ttl_, read_lease_ttl_option, "How long it lasts without a renewal: 2s to 24h")
        .required();
  }

  Result<int> send(const ClientOptions& settings, bool json) override {
    const auto lease = Client(settings).grant_lease(ttl_);
    if (!lease) return lease.error();
    lease_ = *lease;
    if (!json) print_escaped(to_string(lease_));
    return finish({}, json);
  }

  std::chrono::milliseconds ttl_{};
};

class RenewLeaseCommand final : public LeaseCommand {
  Help help() const override {
    return help_of("renew", "Restart the TTL of a lease",
                   "while distrikv lease renew \"$lease\"; do sleep 3; done\n");
  }

  Result<int> send(const ClientOptions& settings, bool json) override {
    return finish(Client(settings).renew_lease(lease_), json);
  }
};

class RevokeLeaseCommand final : public LeaseCommand {
  Help help() const override {
    return help_of("revoke", "End a lease and delete its keys",
                   "distrikv lease revoke \"$lease\"\n"
                   "distrikv lease revoke --admin 312-7-1042-15000\n");
  }

  void declare(Usage& usage) override {
    usage.argument("LEASE", ids_, "The id that lease create printed; with --admin, one or more");
    usage.flag("--admin", as_admin_,
               "Revoke another holder's lease. Renewals fail at once, and its keys go when its TTL ends");
    usage.flag("--now", ends_now_,
               "With --admin: delete the keys at once. A holder that still runs may not notice in time");
  }

  Result<int> send(const ClientOptions& settings, bool json) override {
    std::vector<LeaseId> leases;
    for (const std::string& id : ids_) {
      const auto lease = read_lease_id(id);
      if (!lease) return lease.error();
      leases.push_back(*lease);
    }
    if (as_admin_) return revoke_as_admin(settings, leases, json);
    if (ends_now_ || leases.size() != 1)
      return Error{Errc::bad_request, "--now, or more than one lease, needs --admin"};
    lease_ = leases.front();
    return finish(Client(settings).revoke_lease(lease_), json);
  }

  Result<int> revoke_as_admin(const ClientOptions& settings, std::span<const LeaseId> leases,
                              bool json) const {
    Client client(for_one_lease_query(settings));
    LeaseOperator admin(client, settings.deadline);
    Json revoked = Json::array();
    int exit_code = kOk;
    while (!leases.empty()) {
      const auto some = leases.first(std::min(leases.size(), lease_admin::kMaxLeases));
      leases = leases.subspan(some.size());
      const auto entries = admin.revoke(some, ends_now_);
      if (!entries) return entries.error();
      for (const lease_admin::Entry& entry : *entries) {
        if (entry.left_ms == 0) {
          exit_code = report({Errc::lease_ended, "lease " + to_string(entry.id) + " has ended"}, false);
        } else if (json) {
          revoked.push_back(http::revoked_lease_json(entry));
        } else {
          print_revoked_lease(entry);
        }
      }
    }
    if (json) print({{"revoked", revoked}});
    return exit_code;
  }

  std::vector<std::string> ids_;
  bool as_admin_ = false;
  bool ends_now_ = false;
};

/// A page that lacks shards is printed, but is no success.
int exit_code_of_leases(const LeasePage& page) {
  for (const std::string& shard : page.unavailable_shards)
    warn("shard " + shard + " does not answer, so its leases and keys are missing");
  return page.unavailable_shards.empty() ? kOk : kUnavailable;
}

/// A misspelt owner must not pass for a user without leases.
Result<void> check_lease_owner(Client& client, const std::string& name) {
  if (name.empty() || name == "-" || name == "(removed)") return {};
  DKV_TRY(const TopologyPtr topology, client.topology());
  Error why{Errc::unavailable, "no node is reachable"};
  for (const NodeInfo& node : topology->nodes) {
    const auto whole = client.whole_topology_of(node.rpc);
    if (!whole) continue;
    const auto user = admin::find_user(whole->users, name);
    if (user || (whole->users.empty() && name == kFirstAdminName)) return {};
    // A later node may have a newer topology.
    why = {Errc::bad_request,
           user.error().message + ". The leases of removed users have the owner (removed)"};
  }
  return why;
}

class ListLeasesCommand final : public LeaseCommand {
  Help help() const override {
    return help_of("list", "List leases with their owners, time left, keys and waiters",
                   "distrikv lease list\n"
                   "distrikv lease list --owner shop --ttl 24h --ids --limit 100000 |\n"
                   "  xargs -r distrikv lease revoke --admin\n");
  }

  void declare(Usage& usage) override {
    usage.option("--limit", "N", limit_, "List at most N leases (default 100)").range(1, kMaxListedLeases);
    usage.parsed("--after", "LEASE", lease_, read_lease_id, "Continue a list after this lease");
    usage.option("--owner", "USER", owner_, "Only the leases of this user; - for those without one")
        .not_empty();
    usage.duration("--ttl", ttl_, kLeaseTtlRange, "Only the leases that were created with this TTL");
    usage.flag("--ids", prints_ids_, "Print only the ids");
  }

  Result<int> send(const ClientOptions& settings, bool json) override {
    Client client(for_one_lease_query(settings));
    LeaseOperator admin(client, settings.deadline);
    LeasePage all;
    all.next = lease_;
    do {
      auto page = admin.list({.after = all.next, .limit = lease_admin::kMaxLeases});
      if (!page) return page.error();
      add_matches(std::move(*page), all);
    } while (all.next && all.leases.size() < limit_ && all.unavailable_shards.empty());
    if (all.leases.empty()) {
      if (const auto known = check_lease_owner(client, owner_); !known) return known.error();
    }
    if (json) {
      print(http::lease_page_json(all));
    } else if (prints_ids_) {
      for (const ListedLease& lease : all.leases) print_escaped(to_string(lease.id));
    } else if (!all.leases.empty() || all.unavailable_shards.empty()) {
      print_lease_table(all.leases);
    }
    if (all.next && !json) print_escaped("To continue, add: --after " + to_string(all.next), stderr);
    return exit_code_of_leases(all);
  }

  void add_matches(LeasePage page, LeasePage& all) const {
    all.next = page.next;
    all.unavailable_shards = std::move(page.unavailable_shards);
    for (ListedLease& lease : page.leases) {
      if (!owner_.empty() && lease.owner_name != (owner_ == "-" ? "" : owner_)) continue;
      if (ttl_.count() != 0 && std::chrono::milliseconds(lease.id.ttl_ms) != ttl_) continue;
      if (all.leases.size() == limit_) {
        all.next = all.leases.back().id;
        return;
      }
      all.leases.push_back(std::move(lease));
    }
  }

  static constexpr std::int64_t kMaxListedLeases = 1'000'000;  // the list is held in memory
  std::uint64_t limit_ = kDefaultLeasePage;
  std::string owner_;
  std::chrono::milliseconds ttl_{};
  bool prints_ids_ = false;
};

class ShowLeaseCommand final : public LeaseCommand {
  Help help() const override {
    return help_of("show", "Show one lease and up to 1,000 of its keys", "distrikv lease show \"$lease\"\n");
  }

  Result<int> send(const ClientOptions& settings, bool json) override {
    Client client(for_one_lease_query(settings));
    const auto page = LeaseOperator(client, settings.deadline).list({.only = lease_});
    if (!page) return page.error();
    json ? print(http::lease_page_json(*page)) : print_lease(page->leases.front());
    return exit_code_of_leases(*page);
  }
};

}  // namespace

void add_lease_commands(Commands& commands) {
  add<CreateLeaseCommand, RenewLeaseCommand, RevokeLeaseCommand, ListLeasesCommand, ShowLeaseCommand>(
      commands);
}

}  // namespace dkv::cli
