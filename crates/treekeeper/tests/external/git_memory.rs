//! The memory limit of git, with a Python process that reserves memory.

use crate::support::mirror::{options_for, read};
use crate::support::repository::Repository;

#[test]
fn git_memory_limit_allows_large_virtual_reservations() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    let text = "test \"$1\" = -G && exit 1\n\
        python3 -c 'import mmap; mmap.mmap(-1, 4 << 30, flags=mmap.MAP_PRIVATE, prot=0)' || exit 255\n\
        for command; do :; done\nexec sh -c \"$command\"";
    let ssh = repository.script("reserving", text);
    let url = format!("ssh://example.invalid{}", repository.url());
    assert_eq!(
        read(options_for(
            &repository,
            &url,
            &[("GIT_SSH_COMMAND", ssh.to_str().unwrap())]
        )),
        "a.zk=/a"
    );
}
