// The scenario of the lock loss tests: `holdfast run` with a command that is hard to kill, and another client that waits
// for the lock. All of the command's processes survive every signal that they can, one has left the process group, and
// one has left the session.
import { join } from 'node:path'
import type { Test } from 'tap'
import { isAlive, nextGrant, pidIn, start, waitersOf } from '../../support/processes/command-line.ts'
import type { Grant, RunningProcess } from '../../support/processes/command-line.ts'
import { callCluster, lockUrl } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { FaultProxy } from '../../support/proxies/fault-proxy.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

/** Options for a concurrent test. tap writes to them, so a shared object would carry a skip by --grep to later tests. */
export const concurrent = () => ({ buffered: true })

interface Scenario {
  readonly run: RunningProcess
  /** The pids of the command, its child in another process group, and its child in another session. */
  readonly pids: readonly number[]
  readonly next: Promise<Grant>
  /** Connects `run` to the node. */
  readonly proxy: FaultProxy
  /** The file to which the command adds a line for each SIGTERM. */
  readonly signalLog: string
}

export async function startScenario(
  t: Test,
  { url, place }: ClusterNode,
  lock: string,
  flags: readonly string[],
): Promise<Scenario> {
  const directory = temporaryDirectory(t)
  const files = ['command', 'job', 'daemon'].map((name) => join(directory, name))
  const [command, job, daemon] = files
  const signalLog = join(directory, 'signals')
  const script = `
    trap '' INT HUP QUIT
    set -m; bash -c 'trap "" TERM; echo $$ > ${job}; exec sleep 600' & set +m
    setsid bash -c '(trap "" TERM; echo $BASHPID > ${daemon}; exec sleep 600) >/dev/null 2>&1 &'
    trap 'echo terminated >> ${signalLog}' TERM
    echo $$ > ${command}; while :; do sleep 600 & wait; done`
  const proxy = await FaultProxy.to({ host: '127.0.0.1', port: place.httpPort })
  t.teardown(() => proxy.close())
  const run = start(t, ['run', ...flags, lock, '--', 'bash', '-c', script], { HOLDFAST_ENDPOINTS: proxy.url })
  const pids = await Promise.all(files.map(pidIn))
  t.teardown(() => {
    for (const pid of pids) if (isAlive(pid)) process.kill(pid, 'SIGKILL')
  })
  const next = nextGrant(url, lock, () => pids)
  await until('another client waits', async () => (await waitersOf(url, lock)) === 1)
  return { run, pids, next, proxy, signalLog }
}

interface Holder {
  readonly token: number
  readonly expiresInMs: number
}

export async function holderOf(url: string, lock: string): Promise<Holder> {
  const { body } = await callCluster(`${url}/v1/locks/${lock}`, { method: 'GET' })
  const [holder] = body['holders'] as readonly Holder[]
  if (holder === undefined) throw new Error(`${lock} is not held`)
  return holder
}

/** Releases or revokes the current grant, as another client would. */
export async function endGrant(url: string, lock: string, verb: 'release' | 'revoke'): Promise<void> {
  await callCluster(lockUrl(url, lock, verb), { body: { token: (await holderOf(url, lock)).token } })
}
