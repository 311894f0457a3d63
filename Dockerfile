# The image of `make dist`: tools/dist lays out its files, and reads its settings from the
# lines after the last COPY.
FROM golang:1.26-bookworm AS build
COPY . /src
WORKDIR /src
RUN export GOTOOLCHAIN="go$(cat .go-version)" && make build && \
    go -C tools/dist run . -root ../.. -newer -rootfs /rootfs.tar && mkdir /rootfs && tar -xpf /rootfs.tar -C /rootfs
FROM scratch
COPY --from=build /rootfs /
ENV PATH=/usr/local/bin:/usr/bin:/opt/kafka/bin
VOLUME /var/lib/kafka/data
EXPOSE 9092
# It starts as root to take over a volume. The node runs as user 1000.
ENTRYPOINT ["/ottla", "container", "run"]
