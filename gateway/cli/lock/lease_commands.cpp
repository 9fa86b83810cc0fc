// `distrikv lease create`, `renew` and `revoke`.
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/durations.hpp"
#include "gateway/client/client.hpp"
#include "gateway/lease_text.hpp"

namespace dkv::cli {

namespace {

constexpr CommandGroup kLeaseGroup{"lease", "Create, renew or revoke a lease, which keeps keys alive"};

class LeaseCommand : public Command {
 public:
  void declare(Usage& usage) override {
    usage.parsed("LEASE", "", lease_, read_lease_id, "The id that lease create printed").required();
  }

  Result<int> run(const GlobalOptions& options) final {
    auto settings = client_options(options);
    if (!settings) return settings.error();
    Client client(std::move(*settings));
    if (const auto done = send(client); !done) return done.error();
    if (options.json) {
      print({{"lease", to_string(lease_)}, {"ttl_ms", lease_.ttl_ms}});
    } else if (prints_id()) {
      print_escaped(to_string(lease_));
    }
    return kOk;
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

  LeaseId lease_;

 private:
  virtual Result<void> send(Client& client) = 0;
  virtual bool prints_id() const { return false; }
};

class CreateLeaseCommand final : public LeaseCommand {
  Help help() const override {
    return help_of("create", "Create a lease and print its id",
                   "lease=$(distrikv lease create 15s)\n"
                   "distrikv set web/a 10.0.0.7 --lease \"$lease\"\n");
  }

  void declare(Usage& usage) override {
    usage.duration("TTL", ttl_, kLeaseTtlRange, "How long it lasts without a renewal: 2s to 24h").required();
  }

  Result<void> send(Client& client) override {
    const auto lease = client.grant_lease(ttl_);
    if (!lease) return lease.error();
    lease_ = *lease;
    return {};
  }

  bool prints_id() const override { return true; }

  std::chrono::milliseconds ttl_{};
};

class RenewLeaseCommand final : public LeaseCommand {
  Help help() const override {
    return help_of("renew", "Restart the TTL of a lease",
                   "while distrikv lease renew \"$lease\"; do sleep 3; done\n");
  }

  Result<void> send(Client& client) override { return client.renew_lease(lease_); }
};

class RevokeLeaseCommand final : public LeaseCommand {
  Help help() const override {
    return help_of("revoke", "End a lease and delete its keys", "distrikv lease revoke \"$lease\"\n");
  }

  Result<void> send(Client& client) override { return client.revoke_lease(lease_); }
};

}  // namespace

void add_lease_commands(Commands& commands) {
  add<CreateLeaseCommand, RenewLeaseCommand, RevokeLeaseCommand>(commands);
}

}  // namespace dkv::cli
