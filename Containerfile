# treekeeper with git and ssh, as a user without rights: docs/install.md says how to run it.
FROM docker.io/library/rust:1.95-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo install --path crates/treekeeper --locked --root /installed

FROM docker.io/library/debian:bookworm-slim
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates git libgssapi-krb5-2 openssh-client \
    && rm -rf /var/lib/apt/lists/* \
    # ssh refuses to run as a user that has no name.
    && useradd --key UID_MAX=65532 --key GID_MAX=65532 --uid 65532 --user-group --create-home --home-dir /var/lib/treekeeper treekeeper
COPY --from=build /installed/bin/treekeeper /usr/bin/treekeeper
ENV TREEKEEPER_GIT_MIRROR=/var/lib/treekeeper/mirror
USER 65532:65532
VOLUME /var/lib/treekeeper
ENTRYPOINT ["/usr/bin/treekeeper"]
CMD ["serve"]
