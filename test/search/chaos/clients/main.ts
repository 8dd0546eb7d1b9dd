// A process that runs several clients. It works until its stdin ends, then releases everything and exits.
import { createRandom } from '../../../support/random.ts'
import { BareClient } from './bare-client.ts'
import { stdoutRecorder } from './records.ts'
import type { ChaosClientOptions } from './records.ts'
import { LibraryClient } from './library-client.ts'

export interface ClientPlan extends Pick<ChaosClientOptions, 'name' | 'endpoints' | 'locks'> {
  readonly kind: 'bare' | 'library'
  readonly seed: string
}

/** The number of concurrent HTTP clients. Each has one call in flight, and most calls fail during a fault. */
const bareTasks = 8

const { kind, seed, ...plan }: ClientPlan = JSON.parse(process.argv[2] ?? '')
const tell = stdoutRecorder(plan.name)
const setupOf = (task: string): ChaosClientOptions => {
  const name = `${plan.name}-${task}`
  return { ...plan, name, tell, random: createRandom(`${seed}/${name}`) }
}

let isOver = false
process.stdin.on('end', () => (isOver = true)).resume()

if (kind === 'bare') {
  const tasks = Array.from(
    { length: bareTasks },
    (_, number) => new BareClient({ ...setupOf(String(number)), mayCancel: true }),
  )
  await Promise.all(tasks.map((task) => task.work(() => isOver)))
} else {
  await using alone = new LibraryClient(setupOf('alone'))
  await using withSessions = new LibraryClient(setupOf('sessions'))
  await Promise.all([alone.work(() => isOver), withSessions.workInSessions(() => isOver)])
}
