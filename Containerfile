# Plait with its manual, and the programs that the manual's recipes use. The build's context is a directory with Plait's .deb:
#
#   buildah build --format docker --file Containerfile --tag plait target/dist
#
# The format of OCI has no health check.
ARG BASE=debian:12-slim
FROM $BASE

# The slim image tells dpkg to drop all documentation. The last line that matches a path decides.
RUN --mount=type=bind,target=/packages \
    printf 'path-include %s\n' '/usr/share/doc/plait*' '/usr/share/man/man1/plait*' >/etc/dpkg/dpkg.cfg.d/plait \
    && package=$(ls /packages/plait-testbed_*_"$(dpkg --print-architecture)".deb) \
    && apt-get update -q \
    && apt-get install -qy --no-install-recommends "$package" $(dpkg-deb --field "$package" Recommends | tr -d ,) \
        curl less man-db mariadb-client nano python3-pymysql python3-redis redis-tools tini \
    && rm -rf /var/lib/apt/lists/* \
    && mkdir /docker-entrypoint-initdb.d \
    && useradd --create-home --home-dir /mnt/plait --shell /bin/bash plait

USER plait
WORKDIR /mnt/plait
VOLUME /mnt/plait
EXPOSE 13300 13306 13307
# A cluster that has lost one node is still healthy.
HEALTHCHECK --interval=5s --timeout=20s --start-period=10m CMD ["plait", "wait", "--for", "available", "--timeout", "10s"]
# The supervisor may outlive `plait up`, so the first process must reap it.
ENTRYPOINT ["tini", "--"]
CMD ["/usr/share/plait/container-start"]
