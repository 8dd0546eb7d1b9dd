name: Test tools
description: Prepares a Debian container, in which the test runner can then install what each suite needs.

runs:
  using: composite
  steps:
    # The workspace belongs to the runner's user, and git does not let root use it by default.
    - run: git config --system --add safe.directory '*'
      shell: bash
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        init-shell: none
    # It also keeps Go's build cache, without which the go suite first compiles the standard library.
    - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
      with:
        go-version: '1.27'
        cache-dependency-path: '**/go.mod'
