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
    # The ranges of the peer and optional dependencies are wide on purpose.
    versioning-strategy: increase-if-necessary
    # A major update gets its own pull request, because it may need a newer Node.js.
    groups:
      production:
        dependency-type: production
        update-types: [minor, patch]
      development:
        dependency-type: development
        update-types: [minor, patch]
    ignore:
      # The types must be those of the oldest supported Node.js.
      - dependency-name: '@types/node'
        update-types: ['version-update:semver-major']
      # Later versions need Node.js 22. CONTRIBUTING.md has the details.
      - dependency-name: commander
        versions: ['>=15']
      - dependency-name: fast-check
        versions: ['>=5']
      - dependency-name: kysely
        versions: ['>=0.29']
      - dependency-name: redis-semaphore
        versions: ['>=6']
      - dependency-name: undici
        versions: ['>=8']
      - dependency-name: light-my-request
      - dependency-name: '@fastify/static'
      # Later builds rename functions that the Lua sandbox calls.
      - dependency-name: wasmoon-lua5.1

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
