find_package(ZLIB REQUIRED)
dkv_program(distrikv
  SOURCES main.cpp check_command.cpp cluster_view.cpp commands.cpp data_commands.cpp key_commands.cpp layout_commands.cpp layout_options.cpp moves.cpp
    primary_commands.cpp printable.cpp record_reader.cpp status_command.cpp table.cpp text_input.cpp
    json_records.cpp record_sink.cpp table_records.cpp topology_commands.cpp watch_command.cpp
  USES dkv_client dkv_http dkv_node dkv_actors nlohmann_json::nlohmann_json CLI11::CLI11 ZLIB::ZLIB)
install(TARGETS distrikv)
install(FILES distrikv.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME distrikv)
