// `distrikv`: the command-line client of a cluster.
#include "gateway/cli/commands.hpp"
#include "gateway/cli/parser.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/program/first_process.hpp"
#include "gateway/common/program/standard_streams.hpp"

int main(int argc, char** argv) {
  using namespace dkv::cli;
  dkv::keep_standard_streams();
  dkv::end_on_signals_as_first_process();
  Wait::show_awaited_nodes();
  Commands commands;  // command_index.cpp orders them for --help
  add_key_commands(commands);
  add_range_commands(commands);
  add_usage_command(commands);
  add_import_command(commands);
  add_export_command(commands);
  add_watch_command(commands);
  add_batch_command(commands);
  add_lease_commands(commands);
  add_lock_command(commands);
  add_queue_commands(commands);
  add_dev_command(commands);
  add_backup_commands(commands);
  add_history_command(commands);
  add_status_command(commands);
  add_slow_command(commands);
  add_top_command(commands);
  add_primary_commands(commands);
  add_rebuild_keepers_command(commands);
  add_recover_command(commands);
  add_restore_lost_command(commands);
  add_set_aside_command(commands);
  add_heal_command(commands);
  add_compression_command(commands);
  add_layout_commands(commands);
  add_quota_commands(commands);
  add_topology_commands(commands);
  add_user_commands(commands);
  add_credentials_commands(commands);
  add_restore_command(commands);
  add_undo_command(commands);
  add_check_command(commands);
  add_salvage_command(commands);
  add_verify_command(commands);
  add_compact_command(commands);
  return parse_and_run(commands, argc, argv);
}
