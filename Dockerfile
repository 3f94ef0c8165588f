# The single executable: "make binary", then "docker build -t debros .". compose.yaml runs three nodes of it.
FROM debian:stable-slim
COPY dist/binary/debros /usr/local/bin/debros
RUN useradd --system --home-dir /data debros && install -d -o debros -g debros -m 0700 /data
USER debros
WORKDIR /data
VOLUME /data
# From outside the container, the HTTP API needs the user in /data/operator.user, or a credentials file.
ENV DATA_DIR=/data DEBROS_HTTP_HOST=0.0.0.0
# 80 and 443 are for apps: set DEBROS_APPS=board=example.org.
EXPOSE 80 443 4001 5001 7001
# With an app, this signs in with the operator.user in DATA_DIR. With a credentials file, set DEBROS_USER.
HEALTHCHECK --start-period=60s CMD ["debros", "health", "--timeout", "10s"]
ENTRYPOINT ["debros"]
CMD ["node"]
