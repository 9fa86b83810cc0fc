# What the build needs from conda-forge, where apt cannot install it. conda.sh puts it into build/environment.
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gxx >=16
  - binutils
  - cmake >=4.4
  - ninja
  - pkg-config
  - zeromq
  - cppzmq
  - msgpack-cxx
  - lmdb <0.9.90
  - cpp-httplib
  - liburing
  - openssl >=3
  - tomlplusplus
  - cli11
  - spdlog
  - xxhash
  - nlohmann_json
  - simdjson
  - libunistring
  - zstd
  - zlib
  - curl
  - nodejs >=26 # fetches the dashboard's two libraries, which conda-forge lacks
  - gtest
  - rapidcheck
