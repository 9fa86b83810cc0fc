dkv_library(dkv_messages
  SOURCES codec/base64.cpp result.cpp operation.cpp value_buffers.cpp codec/pack_operation.cpp codec/unpack.cpp watch.cpp authorizer.cpp user.cpp rpc.cpp frame.cpp peer/records.cpp peer/peer.cpp scan.cpp session.cpp once.cpp order_guard.cpp content_type.cpp reserved/keys.cpp reserved/epoch_list.cpp reserved/values.cpp admin/backup.cpp admin/verify.cpp admin/compact.cpp reserved/outcomes.cpp reserved/transactions.cpp peer/transaction.cpp
          codec/pack_status.cpp explanation.cpp admin/epoch_comparison.cpp release_number.cpp text/duration_text.cpp text/size_text.cpp admin/slow.cpp lease.cpp admin/lease_admin.cpp reserved/leases.cpp admin/top.cpp compat_requests.cpp peer/quota_sums.cpp stream.cpp
  USES PkgConfig::xxhash PkgConfig::openssl)
