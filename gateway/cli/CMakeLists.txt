set(libraries dkv_admin dkv_client dkv_diagnosis dkv_json dkv_folder dkv_salvage dkv_actors dkv_backup dkv_backup_folder
  dkv_recover dkv_restore dkv_text nlohmann_json::nlohmann_json CLI11::CLI11 ZLIB::ZLIB PkgConfig::fmt PkgConfig::openssl PkgConfig::xxhash)

# The parser, and the commands that handle few records. They mostly wait for nodes, so they are optimized less.
add_library(dkv_cli_control OBJECT command_index.cpp command_session.cpp console.cpp global_options.cpp main.cpp outcome_view.cpp parser.cpp seed_check.cpp usage.cpp wait.cpp
  cluster/layout_change.cpp cluster/layout_commands.cpp cluster/primary_commands.cpp cluster/promotion_risk.cpp cluster/spread_primaries.cpp
  cluster/rebuild_keepers_command.cpp cluster/status_command.cpp cluster/table.cpp cluster/top_command.cpp cluster/topology_commands.cpp
  cluster/comparison.cpp cluster/comparison_report.cpp cluster/verify_command.cpp cluster/compact_command.cpp
  cluster/compaction_run.cpp cluster/compression_command.cpp
  cluster/check_command.cpp cluster/offline_report.cpp cluster/slow_command.cpp cluster/salvage_command.cpp
  cluster/await_copy.cpp cluster/heal_command.cpp cluster/prose.cpp cluster/finding_view.cpp
  cluster/quota_change.cpp cluster/quota_commands.cpp data/usage_command.cpp lock/lease_report.cpp
  access/certificates.cpp access/credentials_commands.cpp access/credentials_folder.cpp access/issuing.cpp
  access/new_token.cpp access/private_file.cpp access/rotation.cpp access/token_copies.cpp access/user_commands.cpp
  access/user_registry.cpp
  recover/plan_output.cpp recover/recover_command.cpp recover/recovery_run.cpp recover/restore_lost_command.cpp
  queue/job_guard.cpp queue/job_process.cpp queue/job_verdict.cpp queue/job_worker.cpp queue/queue_commands.cpp
  queue/queue_nodes.cpp queue/queue_view.cpp queue/stderr_relay.cpp
  dev/dev_command.cpp dev/temporary_node.cpp
  child_command.cpp lock/descendants.cpp lock/guard.cpp lock/lease_commands.cpp lock/lock_command.cpp
  long_task.cpp shell_command.cpp data/batch_command.cpp data/call_settings.cpp data/export_failure.cpp data/key_commands.cpp
  data/key_reads.cpp data/watch_command.cpp restore/first_admin.cpp restore/new_epochs.cpp restore/restore_command.cpp
  restore/restore_job.cpp restore/restore_time.cpp restore/setting_differences.cpp restore/undo_command.cpp
  restore/restore_check.cpp restore/undo_receipts.cpp backup/backup_commands.cpp backup/backup_run.cpp backup/history_command.cpp backup/point_choice.cpp
  backup/temporary_backup.cpp)
target_link_libraries(dkv_cli_control PRIVATE dkv_options ${libraries})
dkv_cold(dkv_cli_control -Og)

dkv_program(distrikv
  SOURCES data/import_command.cpp data/json_records.cpp data/leased_keys.cpp data/printable.cpp data/range_commands.cpp
    data/record_format.cpp data/record_reader.cpp data/record_sink.cpp data/foreign_formats.cpp data/packed_records.cpp
    data/tsv_escapes.cpp data/folder_export.cpp data/export_command.cpp data/range_snapshot.cpp data/set_aside_command.cpp
    data/range_watch.cpp data/snapshot_entry.cpp data/snapshot_records.cpp
    data/table_records.cpp data/text_input.cpp restore/key_comparison.cpp restore/undo_file.cpp
    restore/live_restore.cpp restore/undo_format.cpp restore/undo_reader.cpp restore/cluster_restore.cpp restore/last_values.cpp
    restore/prefix_restore.cpp restore/record_writer.cpp restore/rollback_plan.cpp backup/backup_link.cpp
    backup/history_format.cpp backup/point_reads.cpp backup/history_summary.cpp backup/known_keys.cpp
  USES dkv_cli_control ${libraries}
  HOT dkv_messages dkv_client dkv_backup_parts dkv_store)
install(TARGETS distrikv)
install(FILES distrikv.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME distrikv)
install(FILES distrikv.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/site-functions RENAME _distrikv)
