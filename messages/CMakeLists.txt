dkv_library(dkv_messages
  SOURCES codec/base64.cpp result.cpp operation.cpp value_buffers.cpp codec/pack_operation.cpp codec/unpack.cpp watch.cpp authorizer.cpp user.cpp rpc.cpp frame.cpp peer/records.cpp peer/peer.cpp scan.cpp session.cpp once.cpp order_guard.cpp content_type.cpp reserved/keys.cpp reserved/values.cpp admin/backup.cpp reserved/outcomes.cpp reserved/transactions.cpp peer/transaction.cpp
          text/duration_text.cpp lease.cpp reserved/leases.cpp compat_requests.cpp peer/quota_sums.cpp stream.cpp
  COMPILED_WITH dkv_topology admin/compact.cpp admin/epoch_comparison.cpp admin/lease_admin.cpp admin/slow.cpp admin/top.cpp
    admin/verify.cpp codec/pack_status.cpp explanation.cpp release_number.cpp reserved/epoch_list.cpp text/size_text.cpp
  USES PkgConfig::xxhash PkgConfig::openssl)
