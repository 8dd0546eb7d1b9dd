# Builds the artifacts of a tag, and attaches them to the run. It publishes nothing; see RELEASING.md.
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
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      # The Debian package bundles this Node.js, so it must have the latest security fixes.
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
          check-latest: true
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: '3.15'
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: 25
      - name: Let the runner's older Maven install the one that the Java client requires
        working-directory: ${{ runner.temp }}
        env:
          VERSION: 3.10.3
        run: |
          mvn --batch-mode --quiet org.apache.maven.plugins:maven-dependency-plugin:3.11.0:unpack \
            "-Dartifact=org.apache.maven:apache-maven:$VERSION:tar.gz:bin" "-DoutputDirectory=$PWD"
          echo "$PWD/apache-maven-$VERSION/bin" >>"$GITHUB_PATH"
      - uses: azure/setup-helm@9bc31f4ebc9c6b171d7bfbaa5d006ae7abdb4310 # v5.0.1
      # It installs the generator of the manual's site.
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: python3 -m pip install 'flit-core>=4.2,<5'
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
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: holdfast-${{ github.ref_name }}
          path: build/release
          if-no-files-found: error
