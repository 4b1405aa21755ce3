//! `demo`: every line of the story.

use insta::assert_snapshot;

use super::demo::{Stage, words};

#[test]
fn demo_output_matches_snapshot() {
    let stage = Stage::new();
    let output = stage.treekeeper.run(&["demo"]).expect(0);
    assert_eq!(output.stderr, "");
    stage.assert_left_nothing();
    let longest = output.stdout.lines().map(|line| line.chars().count()).max();
    assert!(longest <= Some(100), "a terminal would break {longest:?} columns");
    assert_snapshot!(words(&output.stdout), @r#"
    treekeeper keeps a ZooKeeper tree in sync with files in git.
    This demo runs on an in-memory ZooKeeper at 127.0.0.1:PORT.
    It uses a temporary git repository and cleans up at the end.

    1. The tree lives in git
       A tree file defines znodes with properties, and a mount turns a directory
       into znodes.
       $ cat shop.zk
       /shop : web shop
         workers = 2
         /database
           pool = 10
         /preview
           percent = 5
       $ cat treekeeper.toml
       [[mount]]
       at = "/configs"
       from = "solr"
       layout = "files"

    2. The first sync
       ZooKeeper is empty. A sync writes the differences in one transaction, under a
       lock.
       $ treekeeper sync
       INFO VCS Version: HEX
       INFO ZK Version: initial
       INFO Version mismatch detected, resyncing
       INFO Importing shop.zk
       INFO Importing solr
       note: every sync of this cluster now needs these safeguards: canary in [hosts]
       + /configs
       + /configs/shop
       + /configs/shop/solrconfig.xml
       + /configs/shop/stopwords.txt
       + /shop
       + /shop/database
       + /shop/preview
       Synced to 0f61233e6343: 7 created, 0 changed, 0 deleted in 1 transaction (branch main, "The shop").
       $ treekeeper tree /shop
       /shop : web shop
         workers = 2
         /database
           pool = 10
         /preview
           percent = 5
       # the agents on web-1 and web-2 deploy and report this version

    3. A change and its plan
       Commit the change, preview it, and sync.
       $ git diff -U0 | grep '^[-+] '
       -  workers = 2
       +  workers = 4
       -  /preview
       -    percent = 5
       $ git commit -qam 'Four workers, no preview'
       $ treekeeper plan
       Plan for commit 1831dd205000 "Four workers, no preview" (branch main):
       ~ /shop
           ~ workers = 2 -> 4
             (1 unchanged)
       - /shop/preview
       Plan: 0 to create, 1 to change, 1 to delete (1 transaction, 104 bytes).
       hint: if the plan is as intended, deploy it: `treekeeper sync`
       $ treekeeper sync
       ...
       Synced to 1831dd205000: 0 created, 1 changed, 1 deleted in 1 transaction (branch main, "Four workers, no preview").
       # web-1, the canary, deploys first; web-2 follows, but is slow

    4. A slow host blocks the next sync
       A new commit waits until every host has deployed the previous one.
       $ git commit -qam 'A bigger pool'
       $ treekeeper sync
       ...
       refused[TK1002]: 1 host has not converged
       hint: wait until the hosts have converged: `treekeeper hosts`
       hint: or deploy ce9c027d9c94, which does not wait for the hosts: `treekeeper sync --revision ce9c027d9c94 --force=hosts`
       # exit code 4
       # web-2 has caught up
       $ treekeeper sync
       ...
       Synced to ce9c027d9c94: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "A bigger pool").
       # both hosts deploy the change

    5. Drift
       Someone edits the live tree. The diff shows the drift, and a repair reverts
       it.
       $ treekeeper set /shop workers=99
       Saved 1 znode in backup 4; `treekeeper restore 4` restores the data.
       note: /shop is managed: a later sync can revert any difference from ce9c027d9c94 as drift, unless [ownership] allows the difference
       Done: 0 created, 1 changed, 0 deleted in 1 transaction.
       $ treekeeper diff
       Drift since the last sync:
       ~ /shop  (written TIME, zxid 0xSESSION)
           ~ workers: live 99, git 4
             (1 unchanged)
       Plan: 0 to create, 1 to change, 0 to delete (1 transaction, 74 bytes).
       hint: to keep the live values, capture them in a clone and commit: `treekeeper capture`
       hint: or revert the tree to ce9c027d9c94, which overwrites all drift (with a backup): `treekeeper sync --revision ce9c027d9c94 --repair`
       $ treekeeper sync --repair
       ...
       Synced to ce9c027d9c94: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "A bigger pool").

    6. A rollback
       The bigger pool was a mistake: roll back now, and revert the commit later.
       $ treekeeper rollback 1
       INFO VCS Version: HEX
       INFO ZK Version: HEX
       INFO Version mismatch detected, resyncing
       INFO Importing shop.zk
       INFO Importing solr
       ~ /shop/database
           ~ pool = 20 -> 10
       Plan: 0 to create, 1 to change, 0 to delete (1 transaction, 63 bytes).
       Rolled back to 1831dd205000: 0 created, 1 changed, 0 deleted in 1 transaction ("Four workers, no preview").
       The cluster is pinned at 1831dd205000, which blocks a plain sync.
       hint: once the branch has a fix, remove the pin, which lets the next sync deploy the newest commit: `treekeeper unpin`
       # both hosts deploy the change
       $ treekeeper sync
       ...
       refused[TK1006]: the cluster is pinned at 1831dd205000 by MACHINE since TIME
       hint: once the branch has a fix, remove the pin, which lets the next sync deploy the newest commit: `treekeeper unpin`
       # exit code 3
       $ git revert --no-edit HEAD
       [main a8bcc9d] Revert "A bigger pool"
       ...
       $ treekeeper unpin
       Unpinned: the cluster was pinned at 1831dd205000 by MACHINE since TIME.
       Syncs follow the branch again; `treekeeper plan` previews the next sync.
       $ treekeeper sync
       ...
       Synced to a8bcc9df25be: 0 created, 0 changed, 0 deleted in 1 transaction (branch main, "Revert "A bigger pool"").
       # both hosts deploy the change

    7. A failed deploy
       The deploy fails on the canary, which raises ALL STOP to protect the other
       hosts.
       $ git commit -qam 'No workers'
       $ treekeeper sync
       ...
       Synced to 741c0bc6c378: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "No workers").
       # the deploy fails on web-1 and never starts on web-2
       $ treekeeper status
       ALL STOP: the deployed commit failed and is still live.
       state     stopped
       failed    741c0bc6c378 "No workers": /shop
       cause     the deploy failed on web-1: /bin/sh exited with code 1: no workers; 0 hosts succeeded
       stopped   by web-1 since TIME; lifting it leaves the failed commit live: `treekeeper resume`
       next      roll back to a8bcc9df25be "Revert "A bigger pool"", which lifts ALL STOP and pins the cluster until you unpin it:
           `treekeeper rollback a8bcc9df25be --force=stop`
       next      push a fix or a revert, then see how to deploy the new commit: `treekeeper status --fetch`
       more      1 other step; -v shows all
       deployed  741c0bc6c378 "No workers" by MACHINE, 0s ago
       branch    main, up to date (fetched 0s ago; --fetch refreshes)
       host      web-1  a8bcc9df25be  error
       host      web-2  a8bcc9df25be
       $ git revert --no-edit HEAD
       [main f078b69] Revert "No workers"
       ...
       $ treekeeper sync --force
       ...
       Synced to f078b69d1613: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Revert "No workers"").
       # both hosts deploy the fix

    8. A mounted directory
       Solr's configsets remain ordinary files, and the plan shows the changed
       lines.
       $ echo and >> solr/shop/stopwords.txt
       $ treekeeper plan --worktree .
       ...
           ~ text: 1 line added
                 1  a
                 2  the
               + 3  and
       Plan: 0 to create, 1 to change, 0 to delete (1 transaction, 75 bytes).
       $ git commit -qam 'Add a stop word'
       $ treekeeper sync
       ...
       Synced to 76f53d901b81: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Add a stop word").
       # both hosts deploy the change

    9. Nothing is lost
       A repair backs up data that is not in git, so you can restore it and commit
       it.
       $ echo hotfix | treekeeper set /configs/shop/stopwords.txt --raw -
       ...
       Done: 0 created, 1 changed, 0 deleted in 1 transaction.
       $ treekeeper sync --repair
       ...
       ~ /configs/shop/stopwords.txt
       note: drift is overwritten at /configs/shop/stopwords.txt
       Synced to 76f53d901b81: 0 created, 1 changed, 0 deleted in 1 transaction (branch main, "Add a stop word").
       $ treekeeper restore 12
       ...
       Done: 0 created, 1 changed, 0 deleted in 1 transaction.
       Self-healing of the restored znodes is paused until TIME.
       $ treekeeper capture
       changed /configs/shop/stopwords.txt (solr/shop/stopwords.txt)
       Captured 1 znode in 1 file.
       ...
       $ git commit -qam 'Keep the hotfix'
       $ treekeeper sync
       ...
       Synced to 976c704bf0c3: 0 created, 0 changed, 0 deleted in 1 transaction (branch main, "Keep the hotfix").
       $ treekeeper resume --heal
       Self-healing is no longer paused. Ended: self-healing of
           /configs/shop/stopwords.txt until TIME (by MACHINE since TIME): restored from backup 12.
       # both hosts deploy the change

    10. A daemon automates syncs
       The daemon follows the branch: a push is live in seconds, and self-healing
       reverts drift.
       $ treekeeper serve --listen 127.0.0.1:PORT --poll 1s --drift heal &
       treekeeper serves http://127.0.0.1:PORT
       $ git commit -qam 'Six workers'
       TIME Synced to e280a95c2d43: 0 created, 1 changed, 0 deleted in 1 transaction (branch main).
       # both hosts deploy the change
       $ treekeeper set /shop workers=99
       ...
       Done: 0 created, 1 changed, 0 deleted in 1 transaction.
       TIME Healed to e280a95c2d43: 0 created, 1 changed, 0 deleted in 1 transaction.
       $ treekeeper get /shop
       {"type":"web shop","workers":6}

    11. From dev to prod
       One daemon serves many clusters. A commit soaks in dev, and prod needs an
       approval.
       # there are now three clusters: dev-1 in stage dev, prod-1 and prod-2 in prod
       $ git commit -qam 'Eight workers'
       $ treekeeper plan --fleet
       dev-1, prod-1, prod-2, commit eda45e350bd4:
         ~ /shop
             ~ workers = 6 -> 8
               (1 unchanged)
         Plan: 0 to create, 1 to change, 0 to delete (1 transaction, 80 bytes).
       $ treekeeper serve --listen 127.0.0.1:PORT &
       TIME [dev-1] Synced to eda45e350bd4: 0 created, 1 changed, 0 deleted in 1 transaction (branch main).
       TIME [prod-1] Holding back eda45e350bd4: stage prod requires an approval.
       $ treekeeper approve prod $(git rev-parse HEAD)
       ...
       Approved eda45e350bd4 for stage prod.
       TIME [prod-1] Synced to eda45e350bd4: 0 created, 1 changed, 0 deleted in 1 transaction (branch main).
       TIME [prod-2] Synced to eda45e350bd4: 0 created, 1 changed, 0 deleted in 1 transaction (branch main).
       TIME [prod-2] eda45e350bd4 has passed.
       $ treekeeper fleet
       dev: Up to date at eda45e350bd4.
         CLUSTER  STATE  COMMIT        SYNC    HEALTH
         dev-1    ok     eda45e350bd4  synced  healthy
       
       prod: Up to date at eda45e350bd4.
         prod-1   ok     eda45e350bd4  synced  healthy
         prod-2   ok     eda45e350bd4  synced  healthy
       
       eda45e350bd4 "Eight workers"

    What to try next:
      treekeeper demo --keep              leaves this server and repository running
      treekeeper demo -z HOST:PORT        runs on a real ZooKeeper and cleans up
      treekeeper validate DIR             checks your tree files, without a server
      treekeeper dev-server --import DIR  serves tree files in memory, for tests
    See README.md for installation and the manual.
    "#);
}
