# Plait with the clients of MariaDB and Redis. The build's context is a directory with Plait's .deb:
#
#   buildah build --file Containerfile --tag plait target/dist
ARG BASE=debian:12-slim
FROM $BASE

RUN --mount=type=bind,target=/packages \
    apt-get update -q \
    && apt-get install -qy --no-install-recommends /packages/plait-testbed_*_"$(dpkg --print-architecture)".deb \
        fuse3 mariadb-client redis-tools tini \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --create-home --home-dir /mnt/plait --shell /bin/bash plait

USER plait
WORKDIR /mnt/plait
# The supervisor outlives `plait up`, so the first process must reap it.
ENTRYPOINT ["tini", "--"]
CMD ["bash"]
