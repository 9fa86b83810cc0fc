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

/// What a command line gives. Each command declares some of the fields.
struct CredentialsInput : NewCredentials {
  std::string path;
  std::string topology_file;
  std::string node;
  bool is_ca = false;
  RotationStep step = RotationStep::add;
  std::vector<std::string> files;
};

/// Rounds up to whole days.
Result<std::uint32_t> parse_certificate_days(const std::string& text) {
  using std::chrono::days;
  const auto time = read_duration(
      text,
      {.min = days(1), .max = days(kMaxCertificateDays), .text = "from 1d to 820d", .bare_unit = days(1)});
  if (!time) return time.error();
  return static_cast<std::uint32_t>(std::chrono::ceil<days>(*time).count());
}

void declare_source(Usage& usage, CertificateSource& source) {
  Option::exclusive(
      {usage.parsed("--days", "N", source.days, parse_certificate_days,
                    "Lifetime of new certificates (default: 730)"),
       usage
           .option("--certificates", "FOLDER", source.own_folder,
                   "Use your own certificates: NAME/cert.pem and NAME/key.pem for each node, or one cert.pem "
                   "and key.pem for all")
           .not_empty()});
}

void declare_new(Usage& usage, CredentialsInput& input) {
  usage
      .option("--topology", "FILE", input.topology_file,
              "The cluster's topology file, for one folder per node")
      .not_empty();
  usage.option("--host", "NAME", input.hosts,
               "An address, host name or *.DOMAIN to add to every certificate (repeatable)");
  usage
      .option("--token-file", "FILE", input.token_file,
              "Use the random token in this file for the first admin")
      .not_empty();
  declare_source(usage, input.certificates);
  usage.option("--ca", "FILE", input.ca_file, "The CA of --certificates (default: the system's CAs)")
      .not_empty();
}

Result<std::string> run_new(const CredentialsInput& input) {
  if (input.topology_file.empty()) return create_credentials(input.path, nullptr, input);
  const auto topology = load_topology(input.topology_file);
  if (!topology) return Error{Errc::bad_request, topology.error().message};
  return create_credentials(input.path, &*topology, input);
}

void declare_issue(Usage& usage, CredentialsInput& input) {
  usage.option("--node", "NAME", input.node, "The node's name").required();
  usage.option("--host", "ADDRESS", input.hosts,
               "An address, host name or *.DOMAIN to add to the certificate (repeatable)");
  declare_source(usage, input.certificates);
}

Result<std::string> run_issue(const CredentialsInput& input) {
  const auto folder = CredentialsFolder::open(input.path);
  if (!folder) return folder.error();
  return issue_node(*folder, input.node, input.hosts, input.certificates);
}

void declare_rotate(Usage& usage, CredentialsInput& input) {
  usage.choice("WHAT", input.is_ca, {{"ca", true}, {"node-key", false}}, "What to replace").required();
  usage
      .choice("STEP", input.step,
              {{"add", RotationStep::add},
               {"switch", RotationStep::switch_to},
               {"drop", RotationStep::drop},
               {"cancel", RotationStep::cancel}},
              "Trust the new one too; use it; trust only the new one; undo add")
      .required();
  usage.option("--ca", "FILE", input.ca_file, "With ca add: your own new CA (default: create one)")
      .not_empty();
  declare_source(usage, input.certificates);
}

Result<std::string> run_rotate(const CredentialsInput& input) {
  const CertificateSource& source = input.certificates;
  if (!input.ca_file.empty() && !(input.is_ca && input.step == RotationStep::add))
    return Error{Errc::bad_request, "--ca applies only to ca add"};
  const bool has_source = !source.own_folder.empty() || source.days != kDefaultCertificateDays;
  if (has_source && !(input.is_ca && input.step == RotationStep::switch_to))
    return Error{Errc::bad_request, "--certificates and --days apply only to ca switch"};
  const auto folder = CredentialsFolder::open(input.path);
  if (!folder) return folder.error();
  return input.is_ca ? rotate_ca(*folder, input.step, input.ca_file, source)
                     : rotate_node_key(*folder, input.step);
}

void declare_refresh(Usage& usage, CredentialsInput& input) {
  usage.argument("FILE", input.files, "Credentials files");
}

Result<std::string> run_refresh(const CredentialsInput& input) {
  const auto folder = CredentialsFolder::open(input.path);
  if (!folder) return folder.error();
  return refresh_client_files(*folder, input.files);
}

struct CredentialsKind {
  const char* name;
  void (*declare)(Usage&, CredentialsInput&);
  Result<std::string> (*run)(const CredentialsInput&);  // returns instructions for the operator
  const char* summary;
  const char* details;
  const char* examples;
};

constexpr CredentialsKind kCredentialsKinds[] = {
    {"new", declare_new, run_new, "Create all credentials of a cluster",
     "Creates a CA, the first admin's token and a folder for each node, and says which file goes where. "
     "Without --topology, it creates one folder, nodes/shared, for all nodes at the --host names. "
     "Never overwrites a file.",
     "distrikv credentials new secrets --topology cluster.toml\n"
     "distrikv credentials new secrets --host '*.kv.example' --host kv.example\n"
     "distrikv credentials new secrets --topology cluster.toml --certificates certs --ca root.pem\n"},
    {"issue", declare_issue, run_issue, "Create the folder of a new node, or renew a node's certificate",
     "A new node needs --host. A renewed certificate keeps its names and gets a new key.",
     "distrikv credentials issue secrets --node pune --host 10.0.0.9 --host pune.example.com\n"
     "distrikv credentials issue secrets --node delhi\n"},
    {"rotate", declare_rotate, run_rotate, "Replace the CA or the node key while the cluster serves",
     "Run the steps add, switch and drop in this order. Each updates the node folders and the "
     "credentials files in DIR, and prints what to copy and restart before the next. A step is safe "
     "to repeat. Until switch, cancel ends the rotation.",
     "distrikv credentials rotate secrets ca add\n"
     "distrikv credentials rotate secrets node-key switch\n"},
    {"refresh", declare_refresh, run_refresh, "Update credentials files after a step of a rotation",
     "Replaces the fields ca and server_keys with those of DIR, and keeps the token.",
     "distrikv credentials refresh secrets /etc/shop/distrikv.json\n"},
};

class CredentialsCommand final : public Command {
 public:
  explicit CredentialsCommand(const CredentialsKind& kind) : kind_(kind) {}

  Help help() const override {
    constexpr const char* kCodes = "0 success, 2 usage error, or a file is invalid or cannot be written";
    return {&kCredentialsGroup, kind_.name, kind_.summary, kind_.details,
            kind_.examples,     kCodes,     Globals::json};
  }

  void declare(Usage& usage) override {
    usage.argument("DIR", input_.path, "The folder with the cluster's credentials").not_empty();
    kind_.declare(usage, input_);
  }

  Result<int> run(const GlobalOptions& options) override {
    const auto instructions = kind_.run(input_);
    if (!instructions) return instructions.error();
    return print_message(*instructions, options.json);
  }

 private:
  const CredentialsKind& kind_;
  CredentialsInput input_;
};

}  // namespace

void add_credentials_commands(Commands& commands) {
  for (const CredentialsKind& kind : kCredentialsKinds)
    commands.push_back(std::make_unique<CredentialsCommand>(kind));
}

}  // namespace dkv::cli
