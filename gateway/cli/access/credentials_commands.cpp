// `distrikv credentials`: works on files only, and contacts no node.
#include "gateway/cli/access/issuing.hpp"
#include "gateway/cli/access/rotation.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "topology/toml.hpp"

namespace dkv::cli {

namespace {

constexpr CommandGroup kCredentialsGroup{"credentials",
                                         "Create and rotate the certificates and keys of a secure cluster"};

class CredentialsCommand : public Command {
 public:
  Help help() const final {
    Help described = describe();
    described.group = &kCredentialsGroup;
    described.exit_codes = "0 success, 2 usage error, or a file is invalid or cannot be written";
    described.globals = Globals::json;
    return described;
  }

  void declare(Usage& usage) final {
    usage.argument("DIR", path_, "The folder with the cluster's credentials").not_empty();
    declare_options(usage);
  }

  Result<int> run(const GlobalOptions& options) final {
    const auto instructions = change_files(path_);
    if (!instructions) return instructions.error();
    return print_message(*instructions, options.json);
  }

 private:
  virtual Help describe() const = 0;
  virtual void declare_options(Usage& usage) = 0;
  virtual Result<std::string> change_files(const Path& path) = 0;

  std::string path_;
};

void declare_source(Usage& usage, CertificateSource& source) {
  Option::exclusive(
      {usage.option("--days", "N", source.days, "Lifetime of new certificates (default: 730)")
           .range(1, kMaxCertificateDays),
       usage
           .option("--certificates", "FOLDER", source.own_folder,
                   "Use your own certificates: NAME/cert.pem and NAME/key.pem for each node, or one cert.pem "
                   "and key.pem for all")
           .not_empty()});
}

class CredentialsNewCommand final : public CredentialsCommand {
  void declare_options(Usage& usage) override {
    usage.option("--topology", "FILE", topology_file_, "The cluster's topology file").required().not_empty();
    usage
        .option("--token-file", "FILE", wanted_.token_file,
                "Use the random token in this file for the first admin")
        .not_empty();
    declare_source(usage, wanted_.certificates);
    usage.option("--ca", "FILE", wanted_.ca_file, "The CA of --certificates (default: the system's CAs)")
        .not_empty();
  }

  Help describe() const override {
    return {
        .name = "new",
        .summary = "Create all credentials of a cluster",
        .details =
            "Creates a CA, the first admin's token and a folder for each node, and says which file goes "
            "where. Never overwrites a file.",
        .examples =
            "distrikv credentials new secrets --topology cluster.toml\n"
            "distrikv credentials new secrets --topology cluster.toml --certificates certs --ca root.pem\n"};
  }

  Result<std::string> change_files(const Path& path) override {
    const auto topology = load_topology(topology_file_);
    if (!topology) return Error{Errc::bad_request, topology.error().message};
    return create_credentials(path, *topology, wanted_);
  }

  std::string topology_file_;
  NewCredentials wanted_;
};

class CredentialsIssueCommand final : public CredentialsCommand {
  void declare_options(Usage& usage) override {
    usage.option("--node", "NAME", node_, "The node's name").required();
    usage.option("--host", "ADDRESS", hosts_,
                 "An address or host name to add to the certificate (repeatable)");
    declare_source(usage, source_);
  }

  Help describe() const override {
    return {.name = "issue",
            .summary = "Create the folder of a new node, or renew a node's certificate",
            .details = "A new node needs --host. A renewed certificate keeps its names and gets a new key.",
            .examples =
                "distrikv credentials issue secrets --node pune --host 10.0.0.9 --host pune.example.com\n"
                "distrikv credentials issue secrets --node delhi\n"};
  }

  Result<std::string> change_files(const Path& path) override {
    const auto folder = CredentialsFolder::open(path);
    if (!folder) return folder.error();
    return issue_node(*folder, node_, hosts_, source_);
  }

  std::string node_;
  std::vector<std::string> hosts_;
  CertificateSource source_;
};

class CredentialsRotateCommand final : public CredentialsCommand {
  void declare_options(Usage& usage) override {
    usage.choice("WHAT", is_ca_, {{"ca", true}, {"node-key", false}}, "What to replace").required();
    usage
        .choice("STEP", step_,
                {{"add", RotationStep::add},
                 {"switch", RotationStep::switch_to},
                 {"drop", RotationStep::drop},
                 {"cancel", RotationStep::cancel}},
                "Trust the new one too; use it; trust only the new one; undo add")
        .required();
    usage.option("--ca", "FILE", ca_file_, "With ca add: your own new CA (default: create one)").not_empty();
    declare_source(usage, source_);
  }

  Help describe() const override {
    return {
        .name = "rotate",
        .summary = "Replace the CA or the node key while the cluster serves",
        .details =
            "Run the steps add, switch and drop in this order. Each updates the node folders and the "
            "credentials files in DIR, and prints what to copy and restart before the next. A step is safe "
            "to repeat. Until switch, cancel ends the rotation.",
        .examples =
            "distrikv credentials rotate secrets ca add\n"
            "distrikv credentials rotate secrets node-key switch\n"};
  }

  Result<std::string> change_files(const Path& path) override {
    if (!ca_file_.empty() && !(is_ca_ && step_ == RotationStep::add))
      return Error{Errc::bad_request, "--ca applies only to ca add"};
    const bool has_source = !source_.own_folder.empty() || source_.days != kDefaultCertificateDays;
    if (has_source && !(is_ca_ && step_ == RotationStep::switch_to))
      return Error{Errc::bad_request, "--certificates and --days apply only to ca switch"};
    const auto folder = CredentialsFolder::open(path);
    if (!folder) return folder.error();
    return is_ca_ ? rotate_ca(*folder, step_, ca_file_, source_) : rotate_node_key(*folder, step_);
  }

  bool is_ca_ = false;
  RotationStep step_ = RotationStep::add;
  std::string ca_file_;
  CertificateSource source_;
};

class CredentialsRefreshCommand final : public CredentialsCommand {
  void declare_options(Usage& usage) override { usage.argument("FILE", files_, "Credentials files"); }

  Help describe() const override {
    return {.name = "refresh",
            .summary = "Update credentials files after a step of a rotation",
            .details = "Replaces the fields ca and server_keys with those of DIR, and keeps the token.",
            .examples = "distrikv credentials refresh secrets /etc/shop/distrikv.json\n"};
  }

  Result<std::string> change_files(const Path& path) override {
    const auto folder = CredentialsFolder::open(path);
    if (!folder) return folder.error();
    return refresh_client_files(*folder, files_);
  }

  std::vector<std::string> files_;
};

}  // namespace

void add_credentials_commands(Commands& commands) {
  add<CredentialsNewCommand, CredentialsIssueCommand, CredentialsRotateCommand, CredentialsRefreshCommand>(
      commands);
}

}  // namespace dkv::cli
