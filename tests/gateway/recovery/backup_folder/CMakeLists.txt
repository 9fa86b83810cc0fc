dkv_test(backup_folder_test LABEL unit SOURCES backup_folder_test.cpp delete_burst_test.cpp replay_test.cpp
  USES dkv_backup dkv_backup_folder)
