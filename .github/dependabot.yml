# The Python and Go clients have no dependencies, so only the tools of the Python tests are listed for them.
version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    # A compromised release is usually withdrawn within days.
    cooldown:
      default-days: 7
    # The range of the peer dependency is wide on purpose.
    versioning-strategy: increase-if-necessary
    # A major update gets its own pull request, because it may need changes to the code.
    groups:
      production:
        dependency-type: production
        update-types: [minor, patch]
      development:
        dependency-type: development
        update-types: [minor, patch]
    ignore:
      # The types must be those of the required Node.js.
      - dependency-name: '@types/node'
        update-types: ['version-update:semver-major']

  - package-ecosystem: pip
    directory: /clients/python/tests
    schedule:
      interval: monthly

  - package-ecosystem: maven
    directory: /clients/java
    schedule:
      interval: monthly

  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule:
      interval: monthly
