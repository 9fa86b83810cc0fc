# Runs the gate for each push, and the core and every slice daily. See tests/README.md.
name: Test

on:
  push:
    branches: ['**']
  pull_request:
  schedule:
    - cron: '23 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      options: --privileged --init # the tests make network namespaces and mount disks
      volumes: ['/usr/share/miniconda:/usr/share/miniconda'] # the runner's conda
    timeout-minutes: 150 # with empty caches
    strategy:
      fail-fast: false
      matrix:
        tier: ${{ fromJSON(contains(fromJSON('["push", "pull_request"]'), github.event_name) && '["gate"]' || '["core", "1", "2", "3", "4", "5", "6", "7", "8"]') }}
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates git zstd
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests build the releases
          persist-credentials: false
      - name: Install GCC, CMake and Node.js
        run: |
          CONDA_EXE=/usr/share/miniconda/bin/conda scripts/install-toolchain /opt/toolchain
          echo /opt/toolchain/bin >>"$GITHUB_PATH"
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/distrikv
            build/released
          key: test-${{ matrix.tier }}-${{ github.run_id }}
          restore-keys: |
            test-${{ matrix.tier }}-
            test-
      - if: matrix.tier == 'gate'
        run: .ci/run
      - if: matrix.tier != 'gate'
        run: scripts/build-releases && .ci/run --tier ${{ matrix.tier }}
      - uses: actions/upload-artifact@v7
        if: always() # a run that passes can have the log of a rare failure
        with:
          name: logs-${{ matrix.tier }}
          path: build/test-logs
