// The table of test suites. A suite is a subject, and says which programs its tests need. The tier of a test file is in
// its name (files.mjs). Suites start in the order of the table.
import { rmSync } from 'node:fs'
import { run } from '../system-packages.mjs'
import {
  cleanDebian,
  conda,
  debian,
  debianLibraries,
  go,
  goModules,
  javaClient,
  latestRelease,
  linux,
  mavenPackages,
  npmPackages,
  optional,
  postgresql,
  pythonInPath,
  pythonPackages,
  release,
  releases,
  root,
  unpackedDebian,
} from './needs.mjs'

/** The parts of the release tier. Each can run on its own machine, and should take less than 40 minutes on two cores. */
export const parts = [
  'core',
  'operations',
  'languages',
  'jvm',
  'protocol',
  'faults',
  'upgrades',
  'ecosystem',
  'packaging',
  'exploration',
  'mutants',
]

/**
 * @typedef {object} Suite
 * @property {string} name
 * @property {string} about
 * @property {string} [part] One of `parts`. Only a program that is in no tier has none.
 * @property {string} [directory] It owns the test files in this directory below `test/`, and has its name. The
 * suites that take the remaining files of a kind have an empty one.
 * @property {string[]} [suffixes] It owns only the files with these suffixes. By default, it owns those with real processes.
 * @property {Record<string, string>} [env] Environment variables for its files, except in a run of the release tier.
 * @property {string} [program] A program of the release tier, instead of test files. It passes if it exits with 0.
 * @property {string} [command] A program that runs instead of its test files if the suite is named alone.
 * @property {string} [search] A program that runs instead of its test files if `--minutes` or `--seed` follows its name.
 * @property {string[]} [args] The flags of the program when it runs as part of the release tier.
 * @property {'none'} [tier] The program runs only when it is named.
 * @property {'deadlines'} [phase] The program runs alone, because it has real deadlines or uses all cores.
 * @property {number} [hoursMax] The time limit of each process, if it needs more than a few minutes.
 * @property {import('./needs.mjs').Need[]} [needs]
 * @property {import('./needs.mjs').Need[]} [releaseNeeds] What only its files in the release tier need.
 * @property {() => Promise<void>} [before] Runs before any test starts.
 * @property {true} [usesRegistry] Its tests install packages, and so keep the machine's extra CA certificates.
 * @property {false} [coverage] Not recorded, because that slows down busy loops by half.
 */

/** See test/support/run-count.ts. */
const reducedCounts = { TEST_RUNS: 'reduced' }
const condaPython = conda('holdfast-python/3.15', 'python', ['python=3.15', 'pip'])
const python = pythonPackages(condaPython, {
  name: 'holdfast-python/venv',
  manifest: 'clients/python/tests/requirements.txt',
})
const chromium = debian('chromium', process.env.CHROMIUM ?? '/usr/bin/chromium')
const helm = conda('holdfast-helm', 'helm', ['kubernetes-helm=4', 'kubernetes-client'])
const namespaces = [debian('nftables', 'nft'), debian('iproute2', 'ip')].map(optional)

/** @type {Suite[]} */
export const suites = [
  {
    name: 'partitions',
    about:
      'the property-based test of network partitions; alone, it takes flags, such as --minutes, --clients-only and --mutant',
    part: 'core',
    directory: 'search/sim/partitions/',
    suffixes: [''],
    command: 'test/search/sim/partitions/main.ts',
    coverage: false,
  },
  {
    name: 'unit',
    about: 'the quick tier: every module, a real cluster with failover, and a seed of the simulator',
    part: 'core',
    directory: '',
    suffixes: [''],
    env: reducedCounts,
  },
  {
    name: 'processes',
    about: 'real processes: clusters, the CLI, the examples, and the commands in the docs',
    part: 'operations',
    directory: '',
    needs: [
      linux,
      pythonInPath,
      ...['tini', 'curl', 'jq', 'openssl', 'busybox'].map((name) => debian(name)),
      debian('redis-tools', 'redis-cli'),
      debian('rust-coreutils', 'coreutils'),
      debian('openssh-client', 'ssh-agent'),
      ...[debian('gpg'), debian('gpg-agent')],
      ...namespaces,
    ],
    // The copy in which a mutant runs cannot compile a release.
    releaseNeeds: [optional(release('1.1.0'))],
  },
  {
    name: 'flock',
    about: '`holdfast run` beside flock in bash, dash and zsh, with and without a terminal',
    part: 'operations',
    directory: 'modules/cli/flock/',
    needs: ['zsh', 'make', 'git', 'python3'].map((name) => debian(name)),
    coverage: false,
  },
  {
    name: 'released',
    about: 'the names and the behavior of earlier releases, and upgrades from them',
    part: 'upgrades',
    directory: 'system/released/',
    needs: [latestRelease],
    releaseNeeds: [
      linux,
      releases,
      pythonInPath,
      python,
      javaClient,
      go,
      debian('gcc'),
      optional(debianLibraries(['libc6-dev'])),
    ],
  },
  {
    name: 'interfaces',
    about: 'the public interfaces of the Python, Go and Java clients, compared with the latest release',
    part: 'languages',
    directory: 'system/released/interfaces/',
    needs: [
      latestRelease,
      pythonPackages(condaPython, {
        name: 'holdfast-python/venv-griffe',
        manifest: 'test/system/released/interfaces/requirements.txt',
      }),
      ...[goModules('test/system/released/interfaces'), debian('gcc'), optional(debianLibraries(['libc6-dev']))],
      ...[javaClient, mavenPackages('holdfast-japicmp', 'test/system/released/interfaces/pom.xml')],
    ],
    coverage: false,
  },
  {
    name: 'package',
    about: 'the tarballs in fresh projects, with npm, Yarn and pnpm, and from a git URL',
    part: 'packaging',
    directory: 'integrations/package/',
    releaseNeeds: [debian('git'), chromium],
    before: pack,
    usesRegistry: true,
  },
  {
    name: 'applications',
    about: 'the tarballs with real tracers, the fake timers of Vitest and Jest, and NestJS',
    part: 'ecosystem',
    directory: 'integrations/applications/',
    releaseNeeds: [npmPackages('holdfast-applications', 'test/integrations/applications/packages.json')],
    before: pack,
    coverage: false,
  },
  {
    name: 'stores',
    about: 'the guards against PostgreSQL, MySQL, MariaDB, Redis, MongoDB and an S3 server',
    part: 'ecosystem',
    directory: 'integrations/stores/',
    needs: [
      ...[postgresql, debian('redis-server')],
      ...[debian('mariadb-server-core', 'mariadbd'), debian('mariadb-client-core', 'mariadb')],
      npmPackages('holdfast-stores/mysql2', 'test/integrations/stores/drivers/mysql2/packages.json'),
    ],
    releaseNeeds: [
      ...[debian('pgbouncer'), npmPackages('holdfast-guards', 'test/integrations/stores/packages.json')],
      ...[13, 18].map((version) => conda(`holdfast-postgres/${version}`, 'initdb', [`postgresql=${version}`])),
      ...[latestRelease, ...namespaces, python],
      ...[goModules('test/clients/go/guide'), debian('gcc'), optional(debianLibraries(['libc6-dev']))],
      ...[javaClient, mavenPackages('holdfast-drill', 'test/search/drill/pom.xml')],
      conda('holdfast-mysql', 'mysqld', ['mysql-server=8', 'mysql-client=8']),
      conda('holdfast-mongodb', 'mongod', ['mongodb=8']),
      conda('holdfast-seaweedfs', 'weed', ['seaweedfs=4.18']),
      ...['node', 'mongoose', 'older-s3', 'migrations'].map((name) =>
        npmPackages(`holdfast-stores/${name}`, `test/integrations/stores/drivers/${name}/packages.json`),
      ),
      pythonPackages(condaPython, {
        name: 'holdfast-stores/alembic',
        manifest: 'test/integrations/stores/drivers/migrations/requirements.txt',
      }),
      pythonPackages(condaPython, {
        name: 'holdfast-stores/python',
        manifest: 'test/integrations/stores/drivers/python/requirements.txt',
      }),
      goModules('test/integrations/stores/drivers/go'),
      mavenPackages('holdfast-stores/java', 'test/integrations/stores/drivers/java/pom.xml'),
    ],
    hoursMax: 1,
  },
  {
    name: 'web-requests',
    about: "the manual's handlers in Express, FastAPI, Django, net/http and Spring Boot, judged by their totals",
    part: 'ecosystem',
    directory: 'integrations/web-requests/',
    needs: [postgresql],
    releaseNeeds: [
      python,
      ...[goModules('test/clients/go/guide'), debian('gcc'), optional(debianLibraries(['libc6-dev']))],
      ...[javaClient, mavenPackages('holdfast-web-requests', 'test/integrations/web-requests/spring/pom.xml')],
    ],
    hoursMax: 1,
    coverage: false,
  },
  {
    name: 'nfs',
    about: "the file guard on the kernel's NFS server with separate clients, in User-mode Linux",
    part: 'ecosystem',
    directory: 'integrations/stores/nfs/',
    releaseNeeds: [
      debian('rsync'),
      unpackedDebian('holdfast-nfs', [
        ...['user-mode-linux', 'busybox-static', 'iproute2', 'e2fsprogs'],
        ...['nfs-kernel-server', 'nfs-common', 'rpcbind', 'libtirpc-common'],
      ]),
    ],
    hoursMax: 1,
    coverage: false,
  },
  {
    name: 'python',
    about: 'the Python client: pytest, its linters and its wheel',
    part: 'languages',
    directory: 'clients/python/',
    needs: [python, postgresql],
    releaseNeeds: [
      pythonPackages(condaPython, {
        name: 'holdfast-python/venv-libraries',
        manifest: 'clients/python/tests/libraries/requirements.txt',
      }),
    ],
  },
  {
    name: 'go',
    about: 'the Go client: its linter and tests, the conformance cells and its guide',
    part: 'languages',
    directory: 'clients/go/',
    // The race detector needs a C compiler.
    needs: [go, debian('gcc'), optional(debianLibraries(['libc6-dev'])), debian('openssl')],
    releaseNeeds: [
      goModules('test/clients/go/linter', { tools: ['golangci-lint'] }),
      goModules('test/clients/go/guide'),
      debian('nginx'),
      python,
    ],
    hoursMax: 1,
    coverage: false,
  },
  {
    name: 'java',
    about: 'the Java client: `mvn verify`, the conformance suite, 2,000 locks in a small heap, and its guide',
    part: 'jvm',
    directory: 'clients/java/',
    needs: [javaClient, debian('openssl')],
    releaseNeeds: [conda('holdfast-java/25', 'gradle', ['openjdk=25', 'gradle']), postgresql, debian('nginx')],
    hoursMax: 1,
    coverage: false,
  },
  {
    name: 'endings',
    about: 'programs in every client that return, crash, exit or get a signal while their work runs',
    part: 'languages',
    directory: 'clients/endings/',
    needs: [python, go, debian('gcc'), optional(debianLibraries(['libc6-dev'])), javaClient],
    hoursMax: 1,
    coverage: false,
  },
  {
    name: 'drill',
    about: "the manual's whole deployment in all clients, judged by their databases; --minutes N draws fresh seeds",
    part: 'faults',
    directory: 'search/drill/',
    search: 'test/search/drill/main.ts',
    needs: [postgresql],
    releaseNeeds: [
      ...[linux, latestRelease, debian('nginx'), debian('haproxy'), debian('python3'), python],
      ...[goModules('test/clients/go/guide'), debian('gcc'), optional(debianLibraries(['libc6-dev']))],
      ...[javaClient, mavenPackages('holdfast-drill', 'test/search/drill/pom.xml')],
    ],
    hoursMax: 1,
    coverage: false,
  },
  {
    name: 'network',
    about: 'all clients under generated network faults, elections and restarts; --minutes N draws fresh seeds',
    part: 'faults',
    directory: 'search/network/',
    search: 'test/search/network/main.ts',
    releaseNeeds: [
      ...[linux, debian('nftables', 'nft'), debian('iproute2', 'ip'), python],
      ...[go, debian('gcc'), optional(debianLibraries(['libc6-dev'])), javaClient],
    ],
    coverage: false,
  },
  {
    name: 'conformance',
    about: 'the Node.js and Python clients under the same faults and connection cases, and deliberate defects',
    part: 'protocol',
    directory: 'clients/conformance/',
    needs: [python, debian('openssl')],
    releaseNeeds: [debian('nginx')],
    coverage: false,
  },
  {
    name: 'runtimes',
    about: 'the Node.js client on Bun and Deno: the conformance suite, and both tarballs under faults',
    part: 'ecosystem',
    directory: 'clients/runtimes/',
    releaseNeeds: [linux, debian('openssl'), npmPackages('holdfast-runtimes', 'test/clients/runtimes/packages.json')],
    before: pack,
    hoursMax: 1,
    coverage: false,
  },
  {
    name: 'redis',
    about: 'the Redis protocol with real client libraries, and beside a real Redis',
    part: 'ecosystem',
    directory: 'modules/redis/',
    needs: [debian('redis-server')],
    releaseNeeds: [
      pythonPackages(condaPython, {
        name: 'holdfast-python/venv-redis',
        manifest: 'test/modules/redis/packages/requirements.txt',
      }),
      debianLibraries([
        'python3-redis',
        'python3-django-redis',
        'php-cli',
        'php-redis',
        'php-predis',
        'php-illuminate-cache',
        'php-illuminate-redis',
        'php-illuminate-config',
        'php-illuminate-console',
        'php-illuminate-container',
        'php-dragonmantank-cron-expression',
        'ruby-redis',
      ]),
      goModules('test/modules/redis/packages'),
      mavenPackages('holdfast-redis-java', 'test/modules/redis/packages/pom.xml'),
    ],
  },
  {
    name: 'generators',
    about: 'clients in TypeScript, Go and Java that are generated from the OpenAPI document',
    part: 'ecosystem',
    directory: 'clients/generators/',
    releaseNeeds: [
      npmPackages('holdfast-generators/npm', 'test/clients/generators/typescript/packages.json'),
      goModules('test/clients/generators/go'),
      mavenPackages('holdfast-generators/maven', 'test/clients/generators/java/pom.xml'),
    ],
    hoursMax: 1,
    coverage: false,
  },
  {
    name: 'proxies',
    about: 'nodes behind nginx and HAProxy',
    part: 'faults',
    directory: 'system/proxies/',
    needs: [debian('nginx')],
    releaseNeeds: [debian('haproxy'), python],
  },
  {
    name: 'monitoring',
    about: 'the alerts and the dashboard, checked by promtool, and a real Prometheus that watches a failing cluster',
    part: 'operations',
    directory: 'system/monitoring/',
    needs: [linux, debian('prometheus', 'promtool')],
    hoursMax: 1,
    coverage: false,
  },
  {
    name: 'console',
    about: 'the console in Chromium',
    part: 'operations',
    directory: 'modules/console/',
    needs: [chromium],
    releaseNeeds: [debian('nginx')],
  },
  {
    name: 'site',
    about: "the manual's site, with its links and its search in Chromium",
    part: 'packaging',
    directory: 'manual/site/',
    releaseNeeds: [chromium, conda('holdfast-mdbook', 'mdbook', ['mdbook=0.5'])],
    usesRegistry: true,
    coverage: false,
  },
  {
    name: 'repo',
    about: 'the files in git, and the GitHub Actions workflows',
    part: 'core',
    directory: 'repo/',
    needs: [debian('git'), conda('holdfast-actionlint', 'actionlint', ['actionlint'])],
  },
  {
    name: 'install',
    about: 'the Helm chart and the manifests, also on a real Kubernetes cluster, and the Compose file',
    part: 'packaging',
    directory: 'integrations/install/',
    needs: [helm, debian('jq')],
    releaseNeeds: [
      root,
      latestRelease,
      debian('prometheus', 'promtool'),
      conda('holdfast-deploy', 'docker-compose', ['docker-compose']),
      conda('holdfast-kubernetes', 'kubelet', ['kubernetes-server=1.34', 'kubernetes-client=1.34', 'etcd', 'coredns']),
      unpackedDebian('holdfast-containerd', ['containerd', 'runc', 'containernetworking-plugins']),
      ...[debian('nftables', 'nft'), pythonInPath, go, javaClient],
      ...[debian('bubblewrap', 'bwrap'), debian('iproute2', 'ip'), debian('socat'), debian('curl'), debian('tini')],
      debian('redis-tools', 'redis-cli'),
    ],
    hoursMax: 1,
    coverage: false,
  },
  {
    name: 'debian',
    about: 'the Debian package, the path to production on six hosts, and the container image',
    part: 'packaging',
    directory: 'integrations/install/debian/',
    usesRegistry: true,
    hoursMax: 2,
    releaseNeeds: [
      root,
      conda('holdfast-node/26', 'node', ['nodejs=26']),
      debian('debootstrap'),
      debian('systemd-container', 'systemd-nspawn'),
      debian('buildah'),
      debian('lintian'),
      debian('iproute2', 'ip'),
      debian('curl'),
      cleanDebian,
    ],
  },
  {
    name: 'sim',
    about: 'the simulator with fixed seeds, its checks, and its scripted histories',
    part: 'core',
    directory: 'search/sim/',
    suffixes: ['', 'slow', 'release'],
    env: reducedCounts,
    coverage: false,
  },
  {
    name: 'slow-unit',
    about: 'in-process tests that take several seconds each',
    part: 'core',
    directory: '',
    suffixes: ['slow'],
    env: reducedCounts,
  },
  {
    name: 'chaos',
    about: 'real processes that are killed, paused, partitioned and wiped',
    part: 'exploration',
    program: 'test/search/chaos/main.ts',
    args: ['--minutes', '2'],
    needs: [...namespaces, pythonInPath],
    phase: 'deadlines',
    coverage: false,
  },
  {
    name: 'members',
    about: 'hosts in network namespaces that are added, lost and removed under load',
    part: 'operations',
    program: 'test/search/chaos/members/main.ts',
    needs: namespaces,
    coverage: false,
  },
  {
    name: 'explore',
    about: 'every interleaving of small clusters',
    part: 'exploration',
    program: 'test/search/explore/main.ts',
    args: ['--seconds', '12'],
    phase: 'deadlines',
    coverage: false,
  },
  {
    name: 'hunt',
    about: 'the simulator, the properties, the explorer and chaos with fresh seeds, for a given time',
    program: 'test/search/hunt/main.ts',
    tier: 'none',
    needs: [...namespaces, ...[postgresql, debian('redis-server')].map(optional)],
    phase: 'deadlines',
    coverage: false,
  },
  {
    name: 'mutants',
    about: 'deliberate bugs, each of which a test must catch',
    part: 'mutants',
    program: 'test/search/mutants/main.ts',
    phase: 'deadlines',
    hoursMax: 2,
    usesRegistry: true,
    coverage: false,
  },
  {
    name: 'fuzz-disk',
    about: 'a flipped bit at every byte of small logs and states',
    part: 'exploration',
    program: 'test/search/fuzz-disk/main.ts',
    phase: 'deadlines',
    hoursMax: 2,
    coverage: false,
  },
]

/** Packing rewrites files in `build`, so it cannot run beside tests. */
async function pack() {
  const directory = 'build/packages'
  rmSync(directory, { recursive: true, force: true })
  await run(process.execPath, 'scripts/pack/release.mjs', '--only', 'server', 'client', '--into', directory)
}
