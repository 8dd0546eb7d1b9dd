// Faults that affect lock holders. The far-side clients are partitioned for longer than any of their TTLs, so all their
// locks are granted to other clients, and the old and new holders must not overlap.
import { setTimeout as pause } from 'node:timers/promises'
import type { Fault } from './fault.ts'

export const clientFaults: readonly Fault[] = [
  {
    name: 'the far side is cut off',
    async inject({ farSide, random }) {
      farSide.mode = { kind: 'cut' }
      await pause(random.between(12_000, 14_000))
      farSide.heal()
    },
  },
  {
    name: 'a client is stopped and continues',
    async inject({ clientProcesses, random, describe }) {
      const client = random.pick(clientProcesses.clients)
      describe(`${client.name} is stopped`)
      client.signal('SIGSTOP')
      await pause(random.between(1000, 12_000))
      client.signal('SIGCONT')
    },
  },
  {
    name: 'a client is killed',
    async inject({ clientProcesses, random, describe }) {
      const client = random.pick(clientProcesses.clients)
      describe(`${client.name} is killed`)
      client.signal('SIGKILL')
    },
  },
]
