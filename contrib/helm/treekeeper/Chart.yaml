apiVersion: v2
name: treekeeper
description: GitOps for Apache ZooKeeper, the daemon `treekeeper serve`
type: application
version: 0.1.0
