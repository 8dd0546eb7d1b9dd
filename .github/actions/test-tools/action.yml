name: Test tools
description: Prepares a Debian container, in which the test runner can then install what each suite needs.

runs:
  using: composite
  steps:
    # The workspace belongs to the runner's user, and git does not let root use it by default.
    - run: git config --system --add safe.directory '*'
      shell: bash
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    # It also keeps Go's build cache, without which the go suite first compiles the standard library.
    - uses: actions/setup-go@v7
      with:
        go-version: '1.26'
        cache-dependency-path: '**/go.mod'
