// `npm run bench -- slow-leader` compares each system's throughput before its leader becomes slow, and 15 s later. The
// fault stays with that node, and the load continues meanwhile. Each sample has a new cluster.
import type { Collector, Figures } from '../report.ts'
import type { Settings } from '../settings.ts'
import { replicatedContenders } from './contenders.ts'
import { measureClosedLoop } from './loads.ts'
import { SlowLinks } from './slow-links.ts'
import type { Contender, ReplicatedSystem } from './system.ts'

const faults = ['Throttled', 'Slow links'] as const
const stoppedMs = 320
const runningMs = 80
const roundTripMs = 600
const recoverySeconds = 15
const warmUpSeconds = { jitCompiled: 12, native: 2 }

export async function measureSlowLeader(settings: Settings, collector: Collector): Promise<void> {
  const { rounds, loadSeconds, isWanted } = settings
  const contenders = replicatedContenders({ ...settings, isWanted: () => true })
  for (let round = 0; round < rounds; round++)
    for (const fault of faults)
      for (const contender of contenders) {
        const load = `${fault}, ${contender.name}`
        if (!isWanted(load)) continue
        const result = await collector.sample(load, 90 + 2 * loadSeconds, () => sample(contender, fault, loadSeconds))
        if (result !== null) collector.add(load, result.figures)
      }
}

async function sample(
  contender: Contender<ReplicatedSystem>,
  fault: (typeof faults)[number],
  loadSeconds: number,
): Promise<Figures> {
  using links = new SlowLinks()
  await using system = await contender.start(fault === 'Slow links' ? links.network : undefined)
  const run = async (seconds: number): Promise<{ pairs: number; p99: number }> => {
    const load = { clients: 64, mode: contender.modes[0], at: 'leader', isContended: false, seconds } as const
    const { pairs, p99 } = await measureClosedLoop(system, load)
    return { pairs: pairs?.[0] ?? NaN, p99: p99?.[0] ?? NaN }
  }
  await run(contender.isJitCompiled ? warmUpSeconds.jitCompiled : warmUpSeconds.native)
  const before = await run(loadSeconds)
  const index = await system.leaderIndex()
  const pid = system.pids[index]
  if (pid === undefined) throw new Error('the leader has no process')
  using _throttle = fault === 'Throttled' ? throttle(pid) : null
  if (fault === 'Slow links') links.delay({ index, pid, roundTripMs })
  // Connecting to the slow leader and the settling of both loads take about two seconds.
  await run(recoverySeconds - 2)
  const after = await run(loadSeconds)
  return {
    'pairs before': [before.pairs, '/s'],
    'pairs after': [after.pairs, '/s'],
    ratio: [after.pairs / before.pairs, ''],
    'p99 before': [before.p99, 'ms'],
    'p99 after': [after.p99, 'ms'],
  }
}

function throttle(pid: number): Disposable {
  let timer: NodeJS.Timeout
  const toggle = (isStopped: boolean): void => {
    process.kill(pid, isStopped ? 'SIGSTOP' : 'SIGCONT')
    timer = setTimeout(() => toggle(!isStopped), isStopped ? stoppedMs : runningMs)
  }
  toggle(true)
  return {
    [Symbol.dispose]() {
      clearTimeout(timer)
      process.kill(pid, 'SIGCONT')
    },
  }
}
