// Stalls the redis-py recipe of the Redis page, against itself and against the Node.js guard.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../../../support/checkout.ts'
import { recipeCode, replaceIn } from '../copied-code.ts'
import { pythonWithDrivers } from '../drivers.ts'
import { startRedis } from '../redis-server.ts'
import { nodeGuardStore } from '../scenarios/redis.ts'
import type { Adapter, Role } from './adapter.ts'
import { startHolderProgram } from './program.ts'
import { redisAdapter } from './redis.ts'
import { startRelay } from './relay.ts'
import { judgeGuards } from './suite.ts'

t.setTimeout(300_000)

const server = await startRedis(t)
const holder = readFileSync(join(root, 'test/integrations/stores/stalled-holders/counters/redis_holder.py'), 'utf8')
const source = replaceIn(
  holder,
  '# THE RECIPE',
  recipeCode('redis', { heading: 'Other languages', language: 'python' }),
)
const node = redisAdapter('Node.js', server, nodeGuardStore)

function withPythonAs(...roles: Role[]): Adapter {
  return {
    ...node,
    name: `redis-py as ${roles.join(' and ')}`,
    async openHolder(t, role) {
      if (!roles.includes(role)) return node.openHolder(t, role)
      const relay = await startRelay(t, server.port)
      const env = { REDIS_PORT: String(relay.port) }
      return startHolderProgram(t, { env, relay, command: [pythonWithDrivers, '-c', source], cwd: root })
    },
  }
}

t.test('the recipe loses no update and blocks no successor', (t) =>
  judgeGuards(t, [withPythonAs('former', 'successor'), withPythonAs('former'), withPythonAs('successor')]),
)
