add_subdirectory(client)
if(DKV_PROGRAMS)
  add_subdirectory(text)
  add_subdirectory(server/ui)
  add_subdirectory(cli)

  dkv_join(dkv_emergencies) # apart from the node, whose sandbox forbids some system calls of a salvage
  add_subdirectory(recovery/recover)
  add_subdirectory(recovery/salvage)
  dkv_cold(dkv_emergencies -Og)

  dkv_join(dkv_formats)
  add_subdirectory(common/queue)
  add_subdirectory(common/json)

  dkv_join(dkv_backup_parts)
  add_subdirectory(recovery/backup)
  add_subdirectory(recovery/restore)

  dkv_join(dkv_request_path)
  add_subdirectory(server/coordinator)
  add_subdirectory(server/http)

  dkv_join(dkv_node_parts)
  add_subdirectory(common/admin)
  add_subdirectory(common/diagnosis)
  add_subdirectory(common/folder)
  dkv_cold(dkv_node_parts -Og)

  dkv_join(dkv_node_server) # apart, or the CLI would link the HTTP server and need its libraries
  add_subdirectory(server/node)
  dkv_cold(dkv_node_server -Og)
endif()
