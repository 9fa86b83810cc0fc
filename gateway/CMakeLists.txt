add_subdirectory(client)
if(DKV_PROGRAMS)
  add_subdirectory(text)
  add_subdirectory(admin)
  add_subdirectory(json)
  add_subdirectory(backup)
  add_subdirectory(coordinator)
  add_subdirectory(ui)
  add_subdirectory(http)
  add_subdirectory(recover)
  add_subdirectory(restore)
  add_subdirectory(cli)
  add_subdirectory(salvage) # not joined, because the node's sandbox forbids some of its system calls
  dkv_cold(dkv_salvage -O1)

  dkv_join(dkv_node_parts)
  add_subdirectory(diagnosis)
  add_subdirectory(folder)
  dkv_cold(dkv_node_parts -O1)

  dkv_join(dkv_node_server) # apart, or the CLI would link the HTTP server and need its libraries
  add_subdirectory(node)
  dkv_cold(dkv_node_server -O1)
endif()
