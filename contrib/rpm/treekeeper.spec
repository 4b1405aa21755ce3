# Packages the finished files in the directory `tree`: scripts/package --format rpm prepares them and calls rpmbuild.

# The program is stripped already, and may be for another architecture.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
# The same commit makes the same package.
%global _buildhost reproducible
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
%global source_date_epoch_from_changelog 0

Name: treekeeper
Version: %{treekeeper_version}
Release: 1
Summary: GitOps for Apache ZooKeeper
License: MIT OR Apache-2.0
# The units reload with /bin/kill, which is in util-linux.
Requires: ca-certificates, git-core >= 2.31, krb5-libs, openssh-clients, util-linux
Requires(pre): shadow-utils
# Since 4.19, RPM makes a package require the owners of its files.
Provides: user(treekeeper), group(treekeeper)

%description
treekeeper keeps a ZooKeeper tree in sync with files in a git repository.
It plans changes, applies them in transactions, reports or reverts drift,
and supports rollbacks.

This package contains the program, its manual pages, and systemd units for
the daemon, an alternative sync timer, and the host agent. Installing the
package does not start any of them.

%install
cp -a "%{tree}/." "%{buildroot}"
mkdir -p "%{buildroot}/var/lib/treekeeper"

%pre
getent group treekeeper >/dev/null || groupadd --system treekeeper
getent passwd treekeeper >/dev/null || useradd --system --gid treekeeper --home-dir /var/lib/treekeeper --shell /sbin/nologin treekeeper

%post
if [ -d /run/systemd/system ]; then
    systemctl --system daemon-reload || true
    # An upgrade restarts the daemon only if it is running. An agent may be in the middle of a deploy, so it is not restarted.
    # The daemon is ready only once ZooKeeper responds, so the upgrade must not wait for it.
    [ "$1" = 1 ] || systemctl --system --no-block try-restart treekeeper-serve.service || true
fi

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl --system disable --now treekeeper-serve.service treekeeper-sync.timer treekeeper-sync.service treekeeper-agent.service || true
fi

%postun
if [ -d /run/systemd/system ]; then
    systemctl --system daemon-reload || true
fi

%files
/usr/bin/treekeeper
/usr/lib/systemd/system/*
/usr/share/bash-completion/completions/treekeeper
/usr/share/fish/vendor_completions.d/treekeeper.fish
/usr/share/zsh/site-functions/_treekeeper
%doc /usr/share/man/man*/*
%doc /usr/share/doc/treekeeper
%license /usr/share/licenses/treekeeper
%dir /etc/treekeeper
%config(noreplace) /etc/treekeeper/treekeeper.toml
%dir %attr(755, treekeeper, treekeeper) /var/lib/treekeeper
