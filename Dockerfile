# The image of a StemeDB node: one static binary and an empty data folder. Neither a shell nor root
# is in it.
#
#   docker build -t stemedb --build-arg STEMEDB_COMMIT=$(git rev-parse HEAD) .
#       builds the binary as well, and needs docker alone; the commit is for `stemedb --version`
#   docker build -t stemedb --target from-binary .
#       takes target/image/stemedb, which has to be static, and ca-certificates.crt if it is beside
#       that; `just release` builds its image so
#
# A builder without BuildKit, as Debian 12 has, makes every stage up to the target. So `build` comes
# last, and nothing is pulled for `from-binary`; and the binary that `from-binary` takes may be
# missing while the whole is built. An image made without it starts nothing.

FROM scratch AS node
# Empty folders that belong to the node: a new volume that is mounted there takes over the owner.
COPY --chown=10001:10001 deploy/compose/empty /var/lib/stemedb
COPY --chown=10001:10001 deploy/compose/empty /etc/stemedb
COPY --chown=10001:10001 deploy/compose/empty /var/backups/stemedb
# And empty files for the first keys of a cluster: only new volumes get them, so a cluster that
# began without keys stays open.
COPY --chown=10001:10001 deploy/compose/empty.key /etc/stemedb/operators.key
COPY --chown=10001:10001 deploy/compose/empty.key /etc/prometheus-key/prometheus.key
USER 10001:10001
# Clients and other nodes come from outside of the container. Operators do not, unless
# STEMEDB_ADMIN_ADDR says so.
ENV STEMEDB_DATA_DIR=/var/lib/stemedb \
    STEMEDB_BIND_ADDR=0.0.0.0:18180 \
    STEMEDB_RPC_ADDR=0.0.0.0:18182 \
    STEMEDB_GOSSIP_ADDR=0.0.0.0:18183
EXPOSE 18180 18181 18182 18183/udp
HEALTHCHECK --interval=5s --timeout=3s --start-period=60s CMD ["/stemedb", "status", "--ready"]
ENTRYPOINT ["/stemedb"]
CMD ["serve"]

FROM node AS from-binary
COPY deploy/compose/empty target/image/stemedb* /
COPY deploy/compose/empty target/image/ca-certificates.crt* /etc/ssl/certs/

FROM rust:1.95.0-bookworm AS build
WORKDIR /src
COPY . .
# The build sees no .git.
ARG STEMEDB_COMMIT
# The same commit and profile give the same bytes (tests/trials/reproducible.sh): versions are
# locked, folders are always these, and C code that wants the time of its building gets the epoch.
RUN binary="$(SOURCE_DATE_EPOCH=0 deploy/profile/build.sh)" \
    && strip --strip-debug -o /stemedb "$binary"

FROM node
COPY --from=build /stemedb /stemedb
# Backups may go to a bucket.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
