// Runs clients behind the manual's nginx, with a path prefix and required client certificates. Each must keep a lock, a
// schedule and its partitions while the leader is killed and its certificate is rotated.
import { writeFileSync } from 'node:fs'
import type { Test } from 'tap'
import { startProxy } from '../../../support/proxies/proxy.ts'
import type { Proxy } from '../../../support/proxies/proxy.ts'
import { startTlsCluster } from '../../../support/tls/tls-cluster.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { authority, certificate } from '../../../support/tls/test-certificates.ts'
import { startAdapter } from '../adapter-process.ts'
import type { Adapter } from '../adapter-process.ts'
import type { Report } from '../protocol.ts'
import type { ConnectionSubject } from './driver.ts'

const ttlMs = 20_000
const intervalS = 5
const partitionCount = 2
/** The time between the first and the last of this many runs exceeds the TTL. */
const runsPerLease = ttlMs / 1000 / intervalS + 2

interface Workload {
  readonly name: string
  readonly adapter: Adapter
  readonly reports: Readonly<Record<'withLock' | 'schedule' | 'partitions', Report[]>>
}

export async function runBehindNginx(t: Test, subjects: readonly ConnectionSubject[]): Promise<void> {
  const { cluster, upstream } = await startTlsCluster(t, 3)
  const proxy = await startProxy(t, 'nginx', upstream)
  const workloads: Workload[] = []
  for (const subject of subjects) workloads.push(await startWorkload(t, subject, proxy))
  const awaitRuns = (count: number) => Promise.all(workloads.map((workload) => awaitRunsOf(workload, count)))

  await awaitRuns(1)
  const leader = await cluster.leader()
  await leader.kill()
  await awaitRuns(2)
  await rotateClientCertificate(proxy)
  await awaitRuns(runsPerLease)

  for (const { name, adapter, reports } of workloads) {
    const started = { report: 'started' }
    const kindsOf = (all: readonly Report[]) => all.map((one) => (one.report === 'started' ? started : one))
    t.same(kindsOf(reports.withLock), [started], `${name} keeps its lock`)
    t.same(kindsOf(reports.partitions), Array(partitionCount).fill(started), `${name} keeps its partitions`)
    t.same(reports.schedule.filter(isLoss), [], `${name} keeps its schedule`)
    adapter.channel('withLock').send({ command: 'return' })
    await until(`${name} has released its lock`, async () => reports.withLock.length > 1)
    t.same(reports.withLock.at(-1), { report: 'settled', code: null }, `${name} releases its lock`)
    if (!t.passing()) t.comment(adapter.log())
    adapter.signal('SIGKILL')
  }
}

/** A schedule may report an outage, but must neither end, lose a run nor miss one. */
function isLoss(report: Report): boolean {
  return report.report === 'error' ? report.code === 'run_missed' : report.report !== 'started'
}

async function startWorkload(t: Test, { name, command }: ConnectionSubject, proxy: Proxy): Promise<Workload> {
  const adapter = await startAdapter(t, command, proxy.variables)
  const reports: Workload['reports'] = { withLock: [], schedule: [], partitions: [] }
  const options = {
    withLock: {},
    schedule: { cron: `*/${intervalS} * * * * *` },
    partitions: { count: partitionCount },
  }
  for (const recipe of ['withLock', 'partitions', 'schedule'] as const) {
    const channel = adapter.channel(recipe)
    channel.listen((report) => {
      reports[recipe].push(report)
      if (recipe === 'schedule' && report.report === 'started') channel.send({ command: 'return', token: report.token })
    })
    const lock = `${name}/${recipe}`
    channel.send({ command: 'start', environment: true, recipe, lock, ttlMs, mode: 'exclusive', ...options[recipe] })
  }
  const workload = { name, adapter, reports }
  await expect(
    workload,
    'has started',
    () => reports.withLock.length > 0 && reports.partitions.length >= partitionCount,
  )
  return workload
}

function awaitRunsOf(workload: Workload, count: number): Promise<void> {
  const runs = (): number => workload.reports.schedule.filter(({ report }) => report === 'started').length
  const expected = runs() + count
  return expect(workload, `has started ${expected} runs`, () => runs() >= expected)
}

async function expect({ name, adapter, reports }: Workload, what: string, isMet: () => boolean): Promise<void> {
  await until(`${name} ${what}`, async () => isMet()).catch((error: Error) => {
    throw new Error(`${error.message}\n${JSON.stringify(reports)}\n${adapter.log()}`)
  })
}

/** Afterwards nginx has closed all connections, and rejects the old certificate. */
async function rotateClientCertificate(proxy: Proxy): Promise<void> {
  const ca = await authority('next')
  const next = await certificate(ca, ['client'])
  writeFileSync(proxy.files.clientCertificate, next.certificate)
  writeFileSync(proxy.files.clientKey, next.key)
  writeFileSync(proxy.files.clientCa, ca.certificate)
  await proxy.restart()
}
