# A small image without a shell, whose process is not root.
#
#   docker build -t peer-ring -f examples/docker/Dockerfile .
#
# FEATURES names what the image has beyond a default build.

FROM rust:1.100-slim-bookworm AS build
ARG FEATURES="etcd,otlp"
RUN apt-get update \
    && apt-get install -y --no-install-recommends gcc libc6-dev protobuf-compiler libprotobuf-dev \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/src/target \
    cargo build --release --locked -p peer-ring-cli --features "$FEATURES" \
    && install -D -s target/release/peer-ring /out/usr/local/bin/peer-ring \
    # A volume that is mounted here for the first time belongs to the process, as this folder does.
    && install -d -o 65532 -g 65532 /out/data

FROM gcr.io/distroless/cc-debian12:nonroot
COPY --from=build /out /
USER 65532:65532
EXPOSE 7601 7401 7501
VOLUME /data
STOPSIGNAL SIGTERM
# Whether it lives, for Swarm and others start again what is not healthy: a node that is being filled
# must not be. Whether it is ready, `peer-ring status` says.
HEALTHCHECK --interval=10s --timeout=3s --start-period=10s \
    CMD ["/usr/local/bin/peer-ring", "status", "--alive"]
ENTRYPOINT ["/usr/local/bin/peer-ring"]
CMD ["node"]
