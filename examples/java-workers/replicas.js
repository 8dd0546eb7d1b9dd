// Builds the application and starts its replicas. It needs Maven 3.10 and JDK 25, or later versions.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'

/** Maven builds copies of the projects here, so that it leaves nothing in the clone. */
const copies = mkdtempSync(join(tmpdir(), 'java-workers-'))
process.once('exit', () => rmSync(copies, { recursive: true }))
process.once('SIGINT', () => process.exit(130))

/** Installs the client into the local Maven repository, and packages the application. */
export function build() {
  runMaven(join(import.meta.dirname, '../../clients/java'), ['install', '-P-lint', '-Dmaven.test.skip'])
  runMaven(import.meta.dirname, ['package'])
}

/**
 * @param {string} project
 * @param {string[]} args
 */
function runMaven(project, args) {
  const copy = join(copies, basename(project))
  cpSync(project, copy, { recursive: true, filter: (path) => basename(path) !== 'target' })
  execFileSync('mvn', ['--batch-mode', '--quiet', ...args], { cwd: copy, stdio: 'inherit' })
}

/** @param {string} name The prefix of the replica's log lines. */
export function startReplica(name) {
  const { host, pathname, searchParams, username, password } = new URL(process.env.DATABASE_URL)
  searchParams.set('currentSchema', 'java_workers')
  const env = {
    ...process.env,
    SPRING_DATASOURCE_URL: `jdbc:postgresql://${host}${pathname}?${searchParams}`,
    SPRING_DATASOURCE_USERNAME: decodeURIComponent(username),
    SPRING_DATASOURCE_PASSWORD: decodeURIComponent(password),
    LOGGING_PATTERN_CONSOLE: `${name} %m%n`,
  }
  const child = spawn('java', ['-jar', join(copies, 'java-workers/target/java-workers.jar')], { env, stdio: 'inherit' })
  process.once('exit', () => child.kill('SIGKILL'))
  child.once('exit', (code, signal) => {
    if (!child.killed) throw new Error(`${name} has ended unexpectedly with ${code ?? signal}`)
  })
  return {
    name,
    pid: child.pid,
    async stop() {
      child.kill('SIGTERM')
      await once(child, 'exit')
    },
  }
}
