dkv_library(dkv_messages
  SOURCES codec/base64.cpp result.cpp operation.cpp value_buffers.cpp codec/pack_operation.cpp codec/unpack.cpp watch.cpp authorizer.cpp user.cpp rpc.cpp frame.cpp peer/records.cpp peer/peer.cpp scan.cpp session.cpp once.cpp order_guard.cpp content_type.cpp reserved/keys.cpp reserved/epoch_list.cpp reserved/values.cpp backup.cpp verify.cpp compact.cpp reserved/outcomes.cpp reserved/transactions.cpp peer/transaction.cpp
          codec/pack_status.cpp epoch_comparison.cpp release_number.cpp duration_text.cpp size_text.cpp slow.cpp lease.cpp lease_admin.cpp reserved/leases.cpp top.cpp compat_requests.cpp peer/quota_sums.cpp stream.cpp
  USES PkgConfig::xxhash PkgConfig::openssl)
