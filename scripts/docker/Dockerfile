# From the repository's root: docker build --file scripts/docker/Dockerfile --tag distrikv .
FROM debian:12-slim AS build
COPY . /source
RUN /source/scripts/package --fast --out /package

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
