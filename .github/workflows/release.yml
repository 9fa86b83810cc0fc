# For a version tag, builds the packages and attaches them to a draft release. See scripts/README.md.
name: Release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+']

permissions:
  contents: read

jobs:
  package:
    runs-on: ubuntu-24.04
    container:
      image: debian:12 # the oldest supported system, so that the portable tarball needs no newer glibc
      volumes: ['/usr/share/miniconda:/usr/share/miniconda'] # the runner's conda
    timeout-minutes: 90
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check that the tag matches the version in CMakeLists.txt
        run: grep --fixed-strings "project(distrikv VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
      - name: Install GCC, CMake and Node.js
        run: |
          CONDA_EXE=/usr/share/miniconda/bin/conda scripts/install-toolchain /opt/toolchain
          echo /opt/toolchain/bin >>"$GITHUB_PATH"
      - name: Build the packages
        run: |
          version=${GITHUB_REF_NAME#v}
          scripts/package --version "$version"
          git archive --prefix=distrikv-go/ --add-file=LICENSE --output="build/package/distrikv-go-$version.tar.gz" HEAD:gateway/go
          cd build/package
          sha256sum distrikv* >SHA256SUMS
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: build/package
          if-no-files-found: error

  draft:
    needs: package
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: packages
      - name: Create the draft release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: >-
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "distri-kv ${GITHUB_REF_NAME#v}"
          --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)." distrikv* SHA256SUMS
