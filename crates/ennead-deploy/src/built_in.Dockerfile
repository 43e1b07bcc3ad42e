FROM docker.io/library/debian:trixie-slim
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends ca-certificates > /dev/null \
 && rm -rf /var/lib/apt/lists/*
COPY --chmod=755 ennead /usr/local/bin/ennead
USER 65534
ENTRYPOINT ["ennead", "node"]
