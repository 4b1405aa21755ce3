apiVersion: v2
name: treekeeper
description: Runs `treekeeper serve`, the GitOps daemon for Apache ZooKeeper
type: application
version: 0.12.0
