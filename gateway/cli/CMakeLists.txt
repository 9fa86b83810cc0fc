find_package(ZLIB REQUIRED)
set(parser_sources console.cpp global_options.cpp main.cpp parser.cpp usage.cpp)
set(data_sources data/batch_command.cpp data/call_settings.cpp data/import_command.cpp data/json_records.cpp
  data/key_commands.cpp data/printable.cpp data/range_commands.cpp data/record_reader.cpp data/record_sink.cpp
  data/foreign_formats.cpp data/packed_records.cpp data/tsv_escapes.cpp
  data/table_records.cpp data/text_input.cpp data/watch_command.cpp)
set(cluster_sources cluster/layout_change.cpp
  cluster/layout_commands.cpp cluster/primary_commands.cpp cluster/promotion_risk.cpp
  cluster/status_command.cpp cluster/table.cpp cluster/topology_commands.cpp)
set(verify_sources cluster/comparison.cpp cluster/comparison_report.cpp cluster/verify_command.cpp cluster/compact_command.cpp)
set(offline_sources cluster/check_command.cpp cluster/offline_report.cpp cluster/salvage_command.cpp)
set(access_sources access/certificates.cpp access/credentials_commands.cpp access/credentials_folder.cpp access/issuing.cpp
  access/new_token.cpp access/private_file.cpp access/rotation.cpp access/token_copies.cpp access/user_commands.cpp
  access/user_registry.cpp)
dkv_program(distrikv
  SOURCES long_task.cpp ${parser_sources} ${data_sources} ${cluster_sources} ${access_sources} ${verify_sources} ${offline_sources}
  USES dkv_client dkv_diagnosis dkv_http dkv_node dkv_salvage dkv_actors nlohmann_json::nlohmann_json CLI11::CLI11 ZLIB::ZLIB PkgConfig::openssl)
set(restore_sources restore/new_epochs.cpp restore/cluster_restore.cpp restore/gated_chain.cpp restore/lmdb_scratch.cpp
  restore/prefix_restore.cpp restore/record_stream.cpp restore/record_writer.cpp restore/restore_command.cpp
  restore/restore_job.cpp restore/restore_marker.cpp restore/restore_time.cpp)
target_sources(distrikv PRIVATE ${restore_sources})
set_source_files_properties(${restore_sources} PROPERTIES UNITY_GROUP restore)
target_link_libraries(distrikv PRIVATE dkv_backup dkv_backup_folder PkgConfig::lmdb)
dkv_library(dkv_record_format SOURCES data/record_format.cpp LINKS dkv_messages USES dkv_utf8 nlohmann_json::nlohmann_json)
target_link_libraries(distrikv PRIVATE dkv_record_format dkv_utf8)
# One unity source per folder, so that CLI11 is compiled once.
set_target_properties(distrikv PROPERTIES UNITY_BUILD_MODE GROUP)
foreach(group parser data cluster access verify offline)
  set_source_files_properties(${${group}_sources} PROPERTIES UNITY_GROUP ${group})
endforeach()
set(backup_sources backup/backup_commands.cpp backup/backup_link.cpp backup/backup_run.cpp)
target_sources(distrikv PRIVATE ${backup_sources})
set_source_files_properties(${backup_sources} PROPERTIES UNITY_GROUP backup)
target_link_libraries(distrikv PRIVATE dkv_backup dkv_backup_folder)
install(TARGETS distrikv)
install(FILES distrikv.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME distrikv)
