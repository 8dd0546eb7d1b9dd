// Installs the Java client as its guide says, and runs the guide's code in projects outside the checkout, with a real
// node, PostgreSQL and Spring Boot. The installation stays in the local Maven repository.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { runExample } from '../../support/docs/run-example.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'
import { root } from '../../support/checkout.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { copyClient, quickStart, readProgram, run, startProgram, version } from '../../support/toolchains/java.ts'

t.setTimeout(1_800_000)
const options = { timeout: 900_000 }

const guide = readFileSync(join(root, 'docs/guides/java.md'), 'utf8')
const blocks = [...guide.matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, text = '']) => text)
const code = (start: RegExp): string => blocks.filter((text) => start.test(text)).join('\n')
const fill = (file: string, start: RegExp): string => readProgram(file).replace(/.*THE GUIDE'S CODE.*/, code(start))

const schedule = printedCode({ page: 'docs/guides/jobs.md', heading: 'Schedules', language: 'java' })
const methods = fill('Guide.java', /^(static|@Test)/).replace('// THE SCHEDULE', schedule)

const nightly = '30 2 * * *'
const startedAt = new Date()
/** A new job catches up with this one run. With a frequent schedule, a JVM that starts slowly would miss its first. */
const justDue = `${startedAt.getUTCMinutes()} ${startedAt.getUTCHours()} * * *`

const parent = temporaryDirectory(t)
const project = createProject('maven', {
  'pom.xml': fill('pom.xml', /^<dependency>/),
  'src/main/java/Invoices.java': code(/^import/),
  'src/main/java/Guide.java': methods.replaceAll(nightly, '*/2 * * * * *'),
  'src/main/java/Application.java': fill('Application.java', /^@Configuration/).replaceAll(nightly, justDue),
})
const libraries = join(project, 'target/dependency')
copyClient(join(parent, 'holdfast/clients/java'))
await run(['sh', '-ec', code(/^\$ /).slice(2)], project)
await run(['mvn', '--batch-mode', 'compile', 'dependency:copy-dependencies'], project)

function createProject(name: string, files: Readonly<Record<string, string>>): string {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(parent, name, path)), { recursive: true })
    writeFileSync(join(parent, name, path), text)
  }
  return join(parent, name)
}

async function startServers(t: Test) {
  const postgres = await startPostgres(t)
  const database = await postgres.connect()
  await database.query('CREATE TABLE shipments (id int)')
  const { host, pathname, username, password } = new URL(postgres.url)
  const env = {
    HOLDFAST_ENDPOINTS: (await ProcessCluster.start(t, 1)).node('n1').url,
    SPRING_DATASOURCE_URL: `jdbc:postgresql://${host}${pathname}?user=${username}&password=${password}`,
  }
  return { env, shipments: async () => (await database.query('SELECT id FROM shipments')).rows }
}

t.test('the release has the same jar, with its POM, sources and Javadoc', { ...options }, async (t) => {
  const release = temporaryDirectory(t)
  await run([process.execPath, 'scripts/pack/release.mjs', '--only', 'jar', '--into', release])
  t.equal((await run(['sha256sum', '--check', 'SHA256SUMS'], release)).match(/: OK$/gm)?.length, 4)
  const base = join(release, `java/holdfast-client-${version}`)
  t.ok(readFileSync(`${base}.jar`).equals(readFileSync(join(libraries, `holdfast-client-${version}.jar`))))
  t.match(await run(['jar', 'tf', `${base}-sources.jar`]), /^holdfast\/HoldfastClient\.java$/m)
  t.match(await run(['jar', 'tf', `${base}-javadoc.jar`]), /holdfast\/HoldfastClient\.html$/m)
  const otherClasses = (await run(['jar', 'tf', `${base}.jar`])).match(/^(?!holdfast\/).*\.class$/gm)
  t.same(otherClasses, ['module-info.class'], 'no class can conflict')
  t.notMatch(readFileSync(`${base}.pom`, 'utf8'), /<artifactId>(gson|httpcore5)</)
})

const command = ['java', ...quickStart, '-cp', [join(project, 'target/classes'), join(libraries, '*')].join(delimiter)]

t.test('the programs run', { ...options }, async (t) => {
  const { env } = await startServers(t)
  t.match(await run([...command, 'Invoices'], project, env), /^sending invoices with fencing token \d{16}\n$/)

  const { child, nextLine } = startProgram(t, [...command, 'Guide'], env)
  let missing = ['importing a.csv', 'leader: 10.0.0.7', 'announcing', 'report for', 'shard 11']
  missing.push('indexing with fencing token', 'indexers/10.0.0.8 is in zone b')
  missing.push('workers/a has joined, and the group has 1')
  missing.push('discarding the known state', 'held imports/prices', 'reachable: true', '2 waits, 2 holds, 1 loss')
  const exit = once(child, 'exit')
  for (let line = await nextLine(); line !== null; line = await nextLine()) {
    missing = missing.filter((text) => !line.includes(text))
    if (missing.length === 0) child.stdin.end()
  }
  t.same({ missing, exit: await exit }, { missing: [], exit: [0, null] })
})

t.test('Spring Boot drains before it closes its DataSource', { ...options }, async (t) => {
  const { env, shipments } = await startServers(t)
  const read = async (path: string) => (await call(`${env.HOLDFAST_ENDPOINTS}/v1/${path}`, { method: 'GET' })).body
  const heldMs = async () => ((await read('locks/report'))['holders'] as { heldMs: number }[])[0]?.heldMs ?? Infinity
  const phaseTimeout = { SPRING_LIFECYCLE_TIMEOUTPERSHUTDOWNPHASE: '1s' }
  const { child, nextLine } = startProgram(t, [...command, 'Application'], { ...env, ...phaseTimeout })
  t.equal(await nextLine(), 'started')
  child.kill('SIGTERM')
  t.equal(await nextLine(), 'shutting down')
  const before = await heldMs()
  await until("the drain outlasts Spring's timeout", async () => (await heldMs()) > before + 3000, 500)
  child.stdin.end()
  t.equal(await nextLine(), 'finished')
  while ((await nextLine()) !== null);
  t.same(await shipments(), [{ id: 3 }])
  t.match((await read('jobs/report'))['runs'], [{ state: 'done' }])
})

t.test('a crash is printed, and ends the program although its work is blocked', { ...options }, async (t) => {
  const { url } = (await ProcessCluster.start(t, 1)).node('n1')
  const crash = run([...command, 'Guide', 'crash'], project, { HOLDFAST_ENDPOINTS: url })
  await t.rejects(crash, { message: /the service has crashed.*has called System\.exit.*leaves lock blocked/s })
  t.match((await call(`${url}/v1/locks/blocked`, { method: 'GET' })).body['holders'], [Object])
})

t.test('Spring Boot ends if a thread that the work waits for calls System.exit', { ...options }, async (t) => {
  const { env } = await startServers(t)
  const { child } = startProgram(t, [...command, 'Application'], { ...env, CRASH: 'true' })
  child.stdin.end()
  t.same(await once(child, 'exit'), [7, null])
  const { body } = await call(`${env.HOLDFAST_ENDPOINTS}/v1/locks?prefix=orders/partitions/`, { method: 'GET' })
  t.match(body['locks'], [{ lock: 'orders/partitions/0' }], 'only the blocked work keeps its partition')
})

t.test('the first program runs in a Gradle project', { ...options }, async (t) => {
  const directory = createProject('gradle', {
    'build.gradle': `plugins { id "application" }\napplication { mainClass = "Invoices" }\n${code(/^repositories/)}`,
    'src/main/java/Invoices.java': code(/^import/),
  })
  const environment = join(root, 'node_modules/.cache/holdfast-java/25')
  const home = join(environment, 'lib/jvm')
  const { url } = (await ProcessCluster.start(t, 1)).node('n1')
  const env = { HOLDFAST_ENDPOINTS: url, JAVA_HOME: home, GRADLE_USER_HOME: temporaryDirectory(t) }
  const gradle = [join(environment, 'bin/gradle'), '--offline', '--no-daemon', '--quiet', 'run']
  t.match(await run(gradle, directory, env), /^sending invoices with fencing token \d{16}\n$/)
})

// The example also installs the client, so it must not run beside the installation above.
t.test('the example java-workers does what it claims', { ...options }, async (t) => {
  const { code: exitCode, said } = await runExample('java-workers')
  t.equal(exitCode, 0, said)
  t.match(said, 'took over all 12 partitions, the report is complete, and every invoice has one charge')
})
