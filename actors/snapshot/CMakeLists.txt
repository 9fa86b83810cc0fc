dkv_library(dkv_snapshot SOURCES snapshot_destination.cpp snapshot_source.cpp chunk.cpp fill_pacer.cpp LINKS dkv_store USES dkv_runtime)
