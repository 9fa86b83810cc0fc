# From the repository's root: docker build --file scripts/docker/Dockerfile --tag distrikv .
FROM condaforge/miniforge3 AS conda

FROM debian:12-slim AS build
# Debian 12 has no GCC 16. A change of the sources does not repeat this step.
COPY scripts/install-toolchain scripts/terminal.sh scripts/conda.sh scripts/toolchain.sh /source/scripts/
RUN --mount=from=conda,source=/opt/conda,target=/opt/conda,rw \
    apt-get update && \
    apt-get install --yes --no-install-recommends ca-certificates && \
    CONDA_EXE=/opt/conda/bin/conda /source/scripts/install-toolchain /opt/toolchain
COPY . /source
RUN PATH=/opt/toolchain/bin:$PATH /source/scripts/package --fast --out /package

FROM debian:12-slim
# A fixed id keeps volumes readable when the image is rebuilt.
RUN --mount=from=build,source=/package,target=/package \
    groupadd --system --gid 700 distrikv && \
    useradd --system --uid 700 --gid distrikv --home-dir /var/lib/distrikv --shell /usr/sbin/nologin distrikv && \
    apt-get update && \
    apt-get install --yes --no-install-recommends /package/distrikv_*.deb ca-certificates curl && \
    rm -rf /var/lib/apt/lists/*
USER 700:700
ENV DISTRIKVD_DATA=/var/lib/distrikv DISTRIKVD_LISTEN=0.0.0.0
VOLUME /var/lib/distrikv
EXPOSE 7001 7002 7003 7004 8080
ENTRYPOINT ["distrikvd"]
