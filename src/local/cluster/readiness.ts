// Waits until a node responds or is ready, and reports a node that exits meanwhile.
import { readFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { Failure } from '../../cli/common/failures.ts'
import { readBytes } from '../../cli/common/files.ts'
import { writeErr } from '../../cli/output/output.ts'
import { pollUntil } from '../machine/polling.ts'
import { filesOf, urlOf } from './layout.ts'
import type { Layout } from './layout.ts'
import { isRunning } from './ownership.ts'
import { securityFilesOf } from './security.ts'

export const startTimeoutMs = 60_000
const responseTimeoutMs = 2000
const linesShownAfterExit = 5
const tailBytesMax = 1024 * 1024

/** A node responds long before it has a quorum. */
export async function waitUntilResponding(layout: Layout, node: number): Promise<void> {
  if (await pollUntil(() => passes(layout, node, '/healthz'), startTimeoutMs)) return
  throw new Failure('unreachable', `n${node} did not respond within 60 s; see ${filesOf(layout, node).log}`)
}

export async function waitUntilReady(layout: Layout, node: number): Promise<void> {
  if (await becomesReady(layout, node, startTimeoutMs)) return
  throw new Failure('unreachable', `n${node} is not ready after 60 s; see ${filesOf(layout, node).log}`)
}

export function becomesReady(layout: Layout, node: number, timeoutMs: number): Promise<boolean> {
  return pollUntil(() => passes(layout, node, '/readyz'), timeoutMs)
}

/** Call only for a running node, because another program may have the port of a stopped one. */
export function isReady(layout: Layout, node: number): Promise<boolean> {
  return respondsWithOk(layout, `${urlOf(layout, node)}/readyz`)
}

/** Prints the end of a node's log, and returns the failure to throw. */
export function reportExit(layout: Layout, node: number): Failure {
  for (const line of lastLogLines(layout, node, linesShownAfterExit)) writeErr(`${line}\n`)
  return new Failure('unreachable', `n${node} exited. The lines above are the end of ${filesOf(layout, node).log}`)
}

export function lastLogLines(layout: Layout, node: number, count: number): readonly string[] {
  const text = readBytes(filesOf(layout, node).log)?.subarray(-tailBytesMax).toString() ?? ''
  return text === '' ? [] : text.trimEnd().split('\n').slice(-count)
}

async function passes(layout: Layout, node: number, path: string): Promise<boolean> {
  if (!(await isRunning(layout, node))) throw reportExit(layout, node)
  return respondsWithOk(layout, `${urlOf(layout, node)}${path}`)
}

async function respondsWithOk(layout: Layout, url: string): Promise<boolean> {
  const { get } = layout.isSecure ? await import('node:https') : await import('node:http')
  const trust = layout.isSecure ? { ca: readFileSync(securityFilesOf(layout).ca) } : {}
  return new Promise((resolve) => {
    const onResponse = (response: IncomingMessage): void => resolve(response.resume().statusCode === 200)
    const options = { agent: false, signal: AbortSignal.timeout(responseTimeoutMs), ...trust }
    get(url, options, onResponse).on('error', () => resolve(false))
  })
}
