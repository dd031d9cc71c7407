# Builds the image from a clone: docker build -f deploy/Dockerfile -t signalbox .
FROM golang:1.27 AS build
WORKDIR /src
COPY . .
RUN make build BIN=dist/root/usr/bin
# Go reads the second copy of the public CAs if a volume hides /etc/ssl/certs. Time zones are built into the programs.
RUN CGO_ENABLED=0 go run -trimpath ./deploy/package/roots \
    dist/root/etc/ssl/certs/ca-certificates.crt dist/root/etc/ssl/cert.pem
# A new named volume takes the owner of the directory where it is mounted.
RUN mkdir -m 1777 dist/root/tmp && mkdir dist/volumes && cd dist/volumes && \
    mkdir signalbox signalbox-edge signalbox-ca signalbox-client signalbox-backups

FROM scratch
COPY --from=build /src/dist/root /
COPY --from=build --chown=65532:65532 /src/dist/volumes /var/lib
USER 65532:65532
ENV PATH=/usr/bin
WORKDIR /var/lib/signalbox
CMD ["signalbox", "up"]
