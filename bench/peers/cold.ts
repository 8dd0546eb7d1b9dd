// `npm run bench -- cold` measures what an idle period costs. V8 discards optimized code in an idle process, so the first
// calls after it are slower. A sample warms up its cluster, so each round has two. All clusters share one idle period.
import { seconds } from '../acquire-release.ts'
import { thisBuild } from '../builds.ts'
import type { Collector } from '../report.ts'
import type { Settings } from '../settings.ts'
import { Running } from './contenders.ts'
import { byPlainHttp, holdfastOf } from './holdfast.ts'
import { measureClosedLoop, rewarm } from './loads.ts'
import type { System } from './system.ts'

const idleSeconds = 120
const warmUpSeconds = 4
const callers = { mode: byPlainHttp, at: 'leader', isContended: false } as const

export async function measureCold({ rounds, loadSeconds }: Settings, collector: Collector): Promise<void> {
  await using running = await Running.start(Array.from({ length: 2 * rounds }, () => holdfastOf(thisBuild)))
  const sample = async (system: System, moment: string): Promise<void> =>
    collector.add(moment, await measureClosedLoop(system, { ...callers, clients: 1, seconds: loadSeconds }))
  for (const system of running.systems.values()) {
    for (const clients of [64, 1]) await measureClosedLoop(system, { ...callers, clients, seconds: warmUpSeconds })
    await sample(system, 'Under steady load')
  }
  await seconds(idleSeconds)
  for (const [position, system] of [...running.systems.values()].entries()) {
    const isRewarmed = position % 2 === 1
    if (isRewarmed) await rewarm(system, callers)
    await sample(system, `After ${idleSeconds} idle seconds${isRewarmed ? ' and the warm-up' : ''}`)
  }
}
