# Everything that people and CI run. Each target is a script or one command, so that it can be read and run alone.
.PHONY: help bench build check demo dist matrix package test test-all test-dist test-image test-rest torture

# Prints the targets that are explained by two number signs.
help:
	@sed -n 's/^## //p' Makefile

## make demo        show what treekeeper does, in twenty seconds after the build: needs Rust 1.95 and git
demo:
	cargo run --locked -- demo

## make build       build for development: target/debug/treekeeper
build:
	cargo build --locked

## make package     build a release and a Debian package of it, in target/debian
package:
	scripts/package

## make dist        build a tarball, a .deb and an .rpm for glibc 2.17, in target/dist: make dist TARGETS=all
dist:
	scripts/dist $(TARGETS)

## make check       check an edit: Clippy, the structure of the code, and the unit tests
check:
	scripts/test --check

## make test        run the lints, and `cargo test` on Apache ZooKeeper; installs Java, ZooKeeper and Chromium
test:
	scripts/test

## make test-rest   run the rest of CI: other programs, packages, the laws and a few simulator seeds
test-rest:
	scripts/test --rest

## make test-all    run both, then memkeeper, torture, real applications and 10,000 seeds; or some phases: make test-all PHASES=torture
test-all:
	scripts/test $(or $(PHASES),--all)

## make test-dist   check the files of make dist, and run the demo from them, also on glibc 2.17
test-dist:
	scripts/test-dist

## make test-image  build the image from the tarball of make dist, and run it under several user ids: needs root
test-image:
	scripts/test-image

## make bench       measure speed and memory against budgets: make bench BENCH="10000 --runs 3 --strict"
bench:
	scripts/bench --json target/bench.json --svg target/bench.svg $(BENCH)

## make bench-X     measure one part, such as make bench-read; make bench-help lists them
bench-%:
	scripts/bench --part $* $(BENCH)

## make torture     run the release program under faults for hours: make torture PART="kills --seed 7"
torture:
	scripts/torture $(PART)

## make matrix      run the tests of servers on other versions of ZooKeeper
matrix:
	scripts/matrix
