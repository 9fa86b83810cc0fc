dkv_library(dkv_runtime
  SOURCES message.cpp measures.cpp posix_disk.cpp memory_disk.cpp tcp.cpp zmq_world.cpp zmq/sockets.cpp zmq/awaited.cpp zmq/inbox.cpp
          zmq/counted_message.cpp zmq/outgoing_socket.cpp zmq/reply_budget.cpp zmq/rpc_door.cpp
          zmq/local_door.cpp zmq/greeting.cpp zmq/pieces.cpp zmq/link.cpp zmq/peer_admission.cpp zmq/peer_port.cpp zmq/event_port.cpp zmq/ports.cpp zmq/actor_thread.cpp
          zmq/scan_guard.cpp zmq/time_slice.cpp zmq/watch_port.cpp
          zmq/authenticator.cpp zmq/dialer.cpp zmq/port_guard.cpp zmq/watch_guard.cpp node_usage.cpp
          zmq/range_deletes.cpp zmq/paused_input.cpp disk_faults.cpp failed_reads.cpp
          copy_latency.cpp request_trace.cpp slow_log.cpp timed_disk.cpp traffic_sampler.cpp
  LINKS dkv_messages dkv_topology
  USES PkgConfig::zmq ${CMAKE_DL_LIBS})
