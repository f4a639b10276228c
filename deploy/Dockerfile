# raftsman from source. The context is the repository:
#   docker build -t raftsman:dev --build-arg VERSION=v$(deploy/packages/version.sh) --build-arg REVISION=$(git rev-parse HEAD) -f deploy/Dockerfile .
FROM golang:1.27 AS build
ARG VERSION
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY api api
COPY cmd cmd
COPY internal internal
COPY pkg pkg
RUN CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.buildVersion=$VERSION" -o /out/raftsman ./cmd/raftsman && mkdir /out/data

FROM scratch
ARG VERSION=dev
ARG REVISION=unknown
LABEL org.opencontainers.image.title="raftsman" \
      org.opencontainers.image.description="Kafka-compatible log on etcd" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION" \
      org.opencontainers.image.source="https://github.com/raftsman/raftsman" \
      org.opencontainers.image.documentation="https://github.com/raftsman/raftsman/blob/main/docs/operations/compose.md" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/raftsman /raftsman
# A new volume takes the owner of the directory that it covers.
COPY --from=build --chown=65532:65532 /out/data /var/lib/raftsman
COPY --from=build --chown=65532:65532 /out/data /var/lib/raftsman-client
ENV RAFTSMAN_DATA_DIR=/var/lib/raftsman
USER 65532:65532
VOLUME /var/lib/raftsman
EXPOSE 9092 8080 7070
HEALTHCHECK --interval=5s --timeout=5s --start-period=30s --retries=3 CMD ["/raftsman", "healthcheck"]
ENTRYPOINT ["/raftsman"]
CMD ["serve"]
