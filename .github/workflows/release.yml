# Tests, builds and publishes the release of a tag: the packages, the image and the chart.
name: release
on:
  push:
    tags: ["v[0-9]*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/test.yml
    with:
      target: test
  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: scripts/publish --check "$GITHUB_REF_NAME"
      - run: scripts/ci-prepare
      # Registers qemu with the kernel, for the demo of the arm64 build.
      - run: scripts/test-needs qemu-aarch64-static=qemu-user-static
      - run: make dist TARGETS=all
      - run: make test-dist
      - run: sudo scripts/test-image --pull
      - run: scripts/publish "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
