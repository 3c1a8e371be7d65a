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
        curl less man-db mariadb-client nano python3-pymysql python3-redis redis-tools sudo tini \
    && rm -rf /var/lib/apt/lists/* \
    && mkdir /docker-entrypoint-initdb.d \
    && useradd --uid 1000 --create-home --home-dir /mnt/plait --shell /bin/bash plait \
    && printf '%s\n' 'Defaults !fqdn' 'plait ALL = (root) NOPASSWD: /usr/bin/chown 1000\:1000 /mnt/plait' >/etc/sudoers.d/plait

# Health checks and scripts for MariaDB's image call these. Its clients use a Unix socket, and Plait has none.
RUN printf '%s\n' '[client]' 'protocol = tcp' >/etc/mysql/mariadb.conf.d/99-plait.cnf \
    && printf '%s\n' '#!/bin/sh' 'exec plait wait --for available --timeout 10s' >/usr/local/bin/healthcheck.sh \
    && chmod +x /usr/local/bin/healthcheck.sh

# Kubernetes needs a number, to see that it is not root. Any other uid finds the data in the same place.
USER 1000
ENV HOME=/mnt/plait LANG=C.UTF-8 PLAIT_IN_IMAGE=1
WORKDIR /mnt/plait
VOLUME /mnt/plait
EXPOSE 3306 6379 13299 13300 13306 13307 13380
# A cluster that has lost one node is still healthy.
HEALTHCHECK --interval=5s --timeout=20s --start-period=10m CMD ["plait", "wait", "--for", "available", "--timeout", "10s"]
# The supervisor may outlive `plait up`, so the first process must reap it. With -s, tini does that under `--init` too.
ENTRYPOINT ["tini", "-s", "--", "/usr/share/plait/container-start"]
CMD ["/usr/share/plait/container-start"]
