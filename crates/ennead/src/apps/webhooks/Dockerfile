FROM docker.io/library/debian:trixie-slim
RUN apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends ca-certificates python3-psycopg2 > /dev/null \
 && rm -rf /var/lib/apt/lists/*
COPY --chmod=644 send.py /send.py
USER 65534
CMD ["python3", "-u", "/send.py"]
