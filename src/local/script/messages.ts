// What `cluster.sh` prints: results, failures, and the commands that it suggests.
import { existsSync } from 'node:fs'
import { delimiter, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { packageFile } from '../../base/package-files.ts'
import { Failure, failureOf } from '../../cli/common/failures.ts'
import { writeErr, writeOut } from '../../cli/output/output.ts'
import { defaultBases, describeAddresses, urlOf } from '../cluster/layout.ts'
import type { Layout } from '../cluster/layout.ts'
import { quoteForShell, securityFilesOf } from '../cluster/security.ts'

export function say(line: string): void {
  writeOut(`${line}\n`)
}

/** Prints an error of the cluster or of the system, and returns it. Any other error is a bug, and is rethrown. */
export function reportFailure(error: unknown): Failure {
  const isOfSystem = error instanceof Error && 'syscall' in error
  const failure = isOfSystem ? new Failure('bad_file', error.message) : failureOf(error)
  writeErr(`cluster.sh: ${failure.message}\n`)
  return failure
}

export function sayListening(layout: Layout, node: number): void {
  say(`n${node} is listening on ${describeAddresses(layout, node)}`)
}

export function sayWelcome(layout: Layout): void {
  const { nodes, directory } = layout
  const url = firstUrlOf(layout)
  const ready = nodes.length > 1 ? `${nodes.length} nodes are ready; any node accepts any request` : '1 node is ready'
  say(`${ready} (API docs: ${url}/docs):`)
  for (const node of nodes) say(`  n${node}  ${describeAddresses(layout, node)}`)
  say(`Web console: ${url}/`)
  if (layout.faults !== null)
    say('To cut n1 off from the others, run ./cluster.sh split 1, and later ./cluster.sh heal')
  suggestRedisCli(layout)
  if (layout.isSecure) {
    say(`Files in ${directory}: demo.key (access to locks under demo/), admin.key (full access), audit.log`)
    say('Acquire a lock:')
    suggestCli(layout, 'run demo/hello -- echo hello')
    return
  }
  say('Acquire a lock:')
  say(`  curl -H 'content-type: application/json' -d '{"ttlMs": 30000}' ${url}/v1/locks/hello/acquire`)
  if (layout.bases.http !== defaultBases.http) suggestCli(layout, 'run hello -- echo hello')
}

/** Prints a command line for the CLI, and how to install the CLI if it is not on the PATH. */
export function suggestCli(layout: Layout, words: string, { asAdmin = false } = {}): void {
  say(`  ${settingsFor(layout, asAdmin)}holdfast ${words}`)
  const isInstalled = process.env['PATH']?.split(delimiter).some((path) => existsSync(join(path, 'holdfast')))
  if (!isInstalled) say(`To install the holdfast command, run npm link in ${resolve(fileURLToPath(packageFile('.')))}`)
}

/** The start of a command line that lets the CLI find the cluster. */
function settingsFor(layout: Layout, asAdmin: boolean): string {
  const { env, adminKey } = securityFilesOf(layout)
  const key = asAdmin ? `HOLDFAST_KEY_FILE=${quoteForShell(adminKey)} ` : ''
  if (layout.isSecure) return `source ${quoteForShell(env)} && ${key}`
  return layout.bases.http === defaultBases.http ? '' : `HOLDFAST_ENDPOINTS=${firstUrlOf(layout)} `
}

function suggestRedisCli(layout: Layout): void {
  const { redisBases, nodes } = layout
  if (redisBases === null) return
  const { demoKey, ca } = securityFilesOf(layout)
  const cli = `redis-cli -p ${redisBases.redis + Math.min(...nodes)}`
  const command = layout.isSecure
    ? `REDISCLI_AUTH=$(cat ${quoteForShell(demoKey)}) ${cli} --tls --cacert ${quoteForShell(ca)} SET demo/hello-redis`
    : `${cli} SET hello-redis`
  say('Acquire a lock as a Redis client:')
  say(`  ${command} my-value NX PX 30000`)
}

function firstUrlOf(layout: Layout): string {
  return urlOf(layout, Math.min(...layout.nodes))
}
