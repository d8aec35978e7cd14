# docker build --build-arg VERSION=1.2.3 -t consumer .
# docker run -v "$PWD/consumer.yaml:/etc/consumer/consumer.yaml:ro" consumer
#
# The image has no shell. For exec and worker handlers, copy the binary into your own image.
ARG GO_IMAGE=golang:1.27
FROM ${GO_IMAGE} AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION=dev
RUN CGO_ENABLED=0 go build -trimpath -ldflags="-s -w -X main.version=${VERSION}" -o /consumer ./cmd/consumer
RUN mkdir -p /rootfs/usr/share/doc/consumer && mkdir -m 1777 /rootfs/tmp
RUN cp LICENSE /rootfs/usr/share/doc/consumer
RUN CGO_ENABLED=0 scripts/licences.sh >/rootfs/usr/share/doc/consumer/THIRD_PARTY_LICENSES

FROM scratch
COPY --from=build /rootfs/ /
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /consumer /usr/local/bin/consumer
USER 65532:65532
ENV CONSUMER_CONFIG=/etc/consumer/consumer.yaml
EXPOSE 9090
ENTRYPOINT ["/usr/local/bin/consumer"]
CMD ["run", "--all"]
