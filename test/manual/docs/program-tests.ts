// Names the tests that run the programs of the manual, by page and language. The `sh` and `js` blocks of the pages for
// developers need no entry, because `developerBlocks` finds them.

/** For each page below `docs`, a value for each language of its programs. */
type ByPageAndLanguage = Readonly<Record<string, Readonly<Record<string, string>>>>

const redisLibraries = 'test/modules/redis/libraries.lease.release.test.ts'
const redisJavaAndGo = 'test/modules/redis/java-go.lease.release.test.ts'
const multiLocks = 'test/integrations/stores/stalled-holders/grants.release.test.ts'
const mysql = 'test/integrations/stores/mysql-page.release.test.ts'
const postgres = 'test/integrations/stores/postgres-page.release.test.ts'
const drill = 'test/search/drill/scenarios.deadline.release.test.ts'
const go = 'test/clients/go/guide.release.test.ts'
const java = 'test/clients/java/guide.release.test.ts'
const crontab = 'test/manual/docs/jobs.process.test.ts'
const migrating = 'test/manual/docs/migrating.process.test.ts'
const recipes = 'test/integrations/applications/recipes.release.test.ts'

export const programTests: ByPageAndLanguage = {
  'guides/crontab.md': { crontab },
  'guides/deploying.md': { js: drill, python: drill, go: drill, java: drill },
  'guides/fencing.md': {
    sql: 'test/integrations/stores/stalled-holders/postgres.process.test.ts',
    ts: 'test/integrations/stores/stalled-holders/http.process.test.ts',
  },
  'guides/fencing/mongodb.md': { js: 'test/integrations/stores/mongodb.release.test.ts' },
  'guides/fencing/multi-locks.md': {
    go: multiLocks,
    java: multiLocks,
    sql: multiLocks,
    python: multiLocks,
  },
  'guides/fencing/mysql.md': { sh: mysql, sql: mysql, js: mysql, python: mysql, go: mysql, java: mysql },
  'guides/fencing/postgresql-node.md': { ts: 'test/integrations/stores/postgres-recipes.release.test.ts' },
  'guides/fencing/postgresql.md': { sh: postgres, sql: postgres },
  'guides/fencing/redis.md': { python: 'test/integrations/stores/redis-page.release.test.ts' },
  'guides/fencing/s3.md': { js: 'test/integrations/stores/s3.release.test.ts' },
  'guides/go.md': { go },
  'guides/java.md': { java, kotlin: java },
  'guides/jobs.md': { go, java },
  'guides/leader-election.md': { javascript: 'test/manual/docs/cancellation.process.test.ts' },
  'guides/lock-scope.md': { javascript: 'test/manual/docs/lock-scope.process.test.ts' },
  'guides/nestjs.md': { ts: recipes },
  'guides/partitions.md': { go },
  'guides/python.md': { python: 'clients/python/tests/test_docs.py' },
  'guides/redis.md': { js: redisLibraries },
  'guides/serverless.md': { ts: recipes },
  'guides/testing.md': { python: 'clients/python/tests/test_postgres_guide.py' },
  'guides/transactions.md': { js: drill, python: drill, go: drill, java: drill, sh: drill, sql: drill },
  'guides/web-requests.md': {
    js: 'test/integrations/web-requests/express.process.test.ts',
    sql: 'test/integrations/web-requests/express.process.test.ts',
    python: 'test/integrations/web-requests/fastapi.release.test.ts',
    go: 'test/integrations/web-requests/go.release.test.ts',
    java: 'test/integrations/web-requests/spring.release.test.ts',
  },
  'operations/install/container.md': {
    sh: 'test/integrations/install/debian/image.release.test.ts',
    dockerfile: 'test/integrations/install/debian/image.release.test.ts',
  },
  'operations/install/debian.md': { sh: 'test/integrations/install/debian/debian.release.test.ts' },
  'operations/install/helm.md': { sh: 'test/integrations/install/kubernetes/helm.release.test.ts' },
  'operations/install/kubernetes-recovery.md': { sh: 'test/integrations/install/kubernetes/helm.release.test.ts' },
  'operations/install/kubernetes.md': { sh: 'test/integrations/install/kubernetes/manifests.release.test.ts' },
  'operations/production.md': { sh: 'test/integrations/install/debian/production.release.test.ts' },
  'reference/generated-clients.md': { sh: 'test/clients/generators/scenario.ts' },
  'reference/guards.md': { sql: postgres },
  'reference/jobs.md': { go },
  'reference/kubernetes.md': { sh: 'test/integrations/install/kubernetes/helm-upgrade.release.test.ts' },
  'reference/migrating.md': {
    sh: migrating,
    java: 'test/clients/java/curator-port.release.test.ts',
    go,
    python: 'clients/python/tests/test_migrating.py',
  },
  'reference/redis-libraries.md': {
    sh: redisLibraries,
    js: redisLibraries,
    python: redisLibraries,
    php: redisLibraries,
    ruby: redisLibraries,
    go: redisJavaAndGo,
    java: redisJavaAndGo,
  },
  'reference/run.md': { crontab },
}

/** The blocks that no test runs as printed, each with the reason. */
export const notRun: ByPageAndLanguage = {
  'guides/installing.md': { dockerfile: 'It is an excerpt, without a base image.' },
  'guides/jobs.md': { python: 'It is one call, which the recipe for deployments has in a whole program.' },
  'guides/node-client.md': { javascript: 'It needs a Next.js application.' },
  'guides/partitions.md': {
    python: 'It is one call, which the Python guide has in a whole program.',
    java: 'It is one call, which the Java guide has in a whole method.',
  },
  'operations/access-control.md': {
    sh: 'It needs an installed node. test/modules/cli/access.process.test.ts tests its commands.',
  },
  'reference/node-api.md': { ts: 'These are declarations and excerpts, generated from the source.' },
}
