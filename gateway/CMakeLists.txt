add_subdirectory(client)
if(DKV_PROGRAMS)
  add_subdirectory(text)
  add_subdirectory(server/ui)
  add_subdirectory(recovery/recover)
  add_subdirectory(cli)
  add_subdirectory(recovery/salvage) # not joined, because the node's sandbox forbids some of its system calls
  dkv_cold(dkv_salvage -O1)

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
  add_subdirectory(server/http/admin)
  add_subdirectory(server/node)
  dkv_cold(dkv_node_server -Og)
endif()
