# treekeeper with git, ssh and age, for any unprivileged user id. docs/install.md describes how to build and run it.
FROM docker.io/library/rust:1.95-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo install --path crates/treekeeper --profile dist --locked --root /installed

# `--build-context program=DIR` replaces this stage with DIR/bin/treekeeper, and nothing is compiled.
FROM scratch AS program
COPY --from=build /installed/bin/treekeeper /bin/treekeeper

FROM docker.io/library/debian:bookworm-slim
RUN apt-get update \
    && apt-get install --yes --no-install-recommends age ca-certificates git libgssapi-krb5-2 libnss-wrapper openssh-client \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --key UID_MAX=65532 --key GID_MAX=65532 --uid 65532 --user-group --home-dir /var/lib/treekeeper treekeeper \
    # OpenShift runs containers with an arbitrary user id in group 0.
    && install --directory --owner 65532 --group 0 --mode 770 /var/lib/treekeeper
COPY contrib/container/ssh /usr/local/bin/ssh
COPY --from=program /bin/treekeeper /usr/bin/treekeeper
ENV HOME=/var/lib/treekeeper
ENV TREEKEEPER_GIT_MIRROR=/var/lib/treekeeper/mirror
USER 65532:65532
VOLUME /var/lib/treekeeper
ENTRYPOINT ["/usr/bin/treekeeper"]
CMD ["serve"]
