# Builds the artifacts of a tag, and attaches them to the run. It publishes nothing; see CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      # The Debian package bundles this Node.js, so it must have the latest security fixes.
      - uses: actions/setup-node@v7
        with:
          node-version: 24
          check-latest: true
      - uses: actions/setup-python@v7
        with:
          python-version: '3.13'
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 17
      - uses: azure/setup-helm@v5
      - run: python3 -m pip install 'flit-core>=3.11,<5'
      - run: npm ci
      - name: Check that every package has the version of the tag
        run: npm run set-version -- --check "${GITHUB_REF_NAME#v}"
      - name: Build the packages
        run: npm run pack:release -- --maintainer "${DEBIAN_MAINTAINER:?Set this variable in the repository settings}"
        env:
          DEBIAN_MAINTAINER: ${{ vars.DEBIAN_MAINTAINER }}
      - name: Build the container image
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build --tag "holdfast:$version" .
          cd build/release
          docker save --output "holdfast-image-$version.tar" "holdfast:$version"
          sha256sum "holdfast-image-$version.tar" >>SHA256SUMS
      - uses: actions/upload-artifact@v7
        with:
          name: holdfast-${{ github.ref_name }}
          path: build/release
          if-no-files-found: error
