// Upgrades a cluster of the latest release node by node, rolls it back, and upgrades and finalizes it, under the Node.js,
// Python, Go and Java clients of both that release and the current build.
//
// Each client runs the program of its language in `workloads`. It holds a lock with its own name throughout, and takes
// turns with the others on the lock `turn`, which it records in the file `ledger`. It exits with 0 once the file `stop`
// exists, and fails as soon as it loses a lock or gets any other error.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { RunningProcess } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { current, latestRelease as release } from '../../support/releases/builds.ts'
import { underLoad } from './load.ts'
import { frequentCheckpoints, MixedCluster } from '../../support/releases/mixed-cluster.ts'
import { workloadCommands } from './workloads/commands.ts'

t.setTimeout(1_800_000)

const ttlSeconds = 30

class Workloads {
  readonly processes = new Map<string, RunningProcess>()
  readonly #directory: string

  constructor(t: Test) {
    this.#directory = temporaryDirectory(t)
    writeFileSync(join(this.#directory, 'ledger'), '')
  }

  start(t: Test, cluster: MixedCluster, name: string, [program = '', ...args]: readonly string[]): void {
    const child = spawnForTest(program, [...args, name, String(ttlSeconds)], {
      cwd: this.#directory,
      env: { ...process.env, NODE_OPTIONS: '', ...cluster.clientVariables },
    })
    t.teardown(() => child.kill('SIGKILL'))
    this.processes.set(name, new RunningProcess(child))
  }

  ledger(): readonly string[] {
    return readFileSync(join(this.#directory, 'ledger'), 'utf8').split('\n').slice(0, -1)
  }

  async untilAllHaveTakenTurns(): Promise<void> {
    const seen = this.ledger().length
    for (const [name, workload] of this.processes) {
      const hasTakenTurn = (): boolean => this.ledger().some((line, index) => index >= seen && line.startsWith(name))
      await until(`${name} takes a turn`, async () => workload.hasEnded || hasTakenTurn(), 100)
      if (workload.hasEnded) throw new Error(`${name} has failed: ${workload.err}`)
    }
  }

  stop(): void {
    writeFileSync(join(this.#directory, 'stop'), '')
  }
}

/** Returns the lines at which a turn overlaps with another, or does not have a higher token than its predecessor. */
function violationsIn(ledger: readonly string[]): readonly string[] {
  const tokenAt = (index: number): number => Number(ledger[index]?.split(' ')[2] ?? 0)
  return ledger.filter((line, index) => {
    if (index % 2 === 1) return line !== ledger[index - 1]?.replace(' enters ', ' leaves ')
    return !line.includes(' enters ') || tokenAt(index) <= tokenAt(index - 1)
  })
}

/** Resolves when each workload has held its own lock for longer than the TTL, which it cannot without renewals. */
async function untilRenewed(cluster: MixedCluster, workloads: Workloads): Promise<void> {
  for (const name of workloads.processes.keys()) {
    await until(`${name} has outlived its first lease`, async () => {
      const holders = (await cluster.member(0).get(`/v1/locks/${name}`)).body['holders'] as { heldMs: number }[]
      return holders.some(({ heldMs }) => heldMs > ttlSeconds * 1000)
    })
  }
}

const commands = { released: await workloadCommands(t, release), current: await workloadCommands(t, current) }

t.test(`a cluster of ${release.version} loses no lock of any client`, { timeout: 1_200_000 }, async (t) => {
  const flags = { ...frequentCheckpoints, 'finalize-after-ms': '86400000' }
  const cluster = await MixedCluster.start(t, release, { flags, ttlMs: ttlSeconds * 1000 })
  const workloads = new Workloads(t)
  for (const [build, languages] of Object.entries(commands)) {
    for (const [language, command] of Object.entries(languages)) {
      workloads.start(t, cluster, `${build}-${language}`, command)
      await workloads.untilAllHaveTakenTurns()
    }
  }

  await underLoad(t, { cluster, release }, async (untilMoreGrants) => {
    const progress = async (): Promise<void> => {
      await untilMoreGrants()
      await workloads.untilAllHaveTakenTurns()
    }
    await cluster.roll(current, progress)
    await cluster.roll(release, progress)
    await cluster.roll(current, progress)
    t.equal(await cluster.member(0).version(), release.clusterVersion, 'the upgrade is not finalized yet')
    await cluster.finalize()
    await progress()
  })

  await untilRenewed(cluster, workloads)
  workloads.stop()
  for (const [name, { ended }] of workloads.processes) t.has(await ended, { code: 0 }, `${name} has lost no lock`)
  const ledger = workloads.ledger()
  t.same(violationsIn(ledger), [], `none of ${ledger.length / 2} turns overlaps with another, and their tokens grow`)
})
