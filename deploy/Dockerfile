# The image contains only the binary and the CA certificates that the gateway needs:
#
#   docker build -f deploy/Dockerfile --build-arg VERSION=$(deploy/version.sh) -t leased .
#   docker run -v leased:/data leased cert n1
#   docker run --name leased -p 7101:7101 -v leased:/data \
#     leased serve --listen :7101 --advertise-host 127.0.0.1 --tls-dir certs/n1 --bootstrap-expect 1
#   docker cp leased:/data/certs/client .   # the certificate for clients
FROM golang:1.27 AS build
ARG VERSION=
WORKDIR /src
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags "-s -w -X main.version=$VERSION" \
    -o /leased ./cmd/leased && mkdir /data

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /leased /leased
COPY --from=build --chown=65532:65532 /data /data
COPY --from=build --chown=65532:65532 /data /tmp
USER 65532:65532
ENV LEASED_STATE_DIR=/data/state
WORKDIR /data
VOLUME /data
ENTRYPOINT ["/leased"]
