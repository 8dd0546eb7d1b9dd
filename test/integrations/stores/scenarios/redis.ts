// The stores of the scenarios for Redis: guards/redis.lua, the Node.js guard, and plausible wrong scripts.
import type { Cluster, Redis } from 'ioredis'
import { guardKey, guardedCommands, hashTag, isGuardError } from '../../../../src/guard/index.ts'
import type { Fence } from '../../../../src/guard/index.ts'
import { guardFile } from '../copied-code.ts'
import type { Store, WrongGuard } from './scenarios.ts'

/** Runs one command on the counter of a resource. */
type RunCommand = (fence: Fence, command: string, ...values: number[]) => Promise<unknown>

export const counterKey = (resource: string): string => `${hashTag(resource)}:counter`

export function commandStore(run: RunCommand): Store {
  return {
    read: async (fence) => {
      const reply = await run(fence, 'GET')
      return reply === null ? null : Number(reply)
    },
    write: async (fence, value, pause) => {
      await pause?.()
      await (value === null ? run(fence, 'DEL') : run(fence, 'SET', value))
    },
  }
}

export function scriptStore(redis: Redis | Cluster, guard = guardFile('redis.lua')): Store {
  const script = `${guard}return redis.call(ARGV[2], KEYS[2], unpack(ARGV, 3))`
  return commandStore(({ resource, token }, ...words) =>
    redis.eval(script, 2, guardKey(resource), counterKey(resource), token, ...words),
  )
}

export function nodeGuardStore(redis: Redis | Cluster): Store {
  return commandStore(async (fence, command, ...values) => {
    try {
      const commands = [[command, { key: counterKey(fence.resource) }, ...values]]
      const [reply] = await guardedCommands(redis, { ...fence, commands })
      return reply
    } catch (error) {
      if (isGuardError(error) && error.code === 'token_stale') throw new Error('LK412', { cause: error })
      if (isGuardError(error) && error.code === 'invalid_token') throw new Error('LK400', { cause: error })
      throw error
    }
  })
}

export function wrongGuards(redis: Redis): WrongGuard[] {
  const port = ({ isStale = 'tonumber(ARGV[1]) < tonumber(highest)', stored = 'ARGV[1]' }): Store =>
    scriptStore(
      redis,
      `local highest = redis.call('GET', KEYS[1]) or '0'
      if ${isStale} then return redis.error_reply('LK412 stale') end
      redis.call('SET', KEYS[1], ${stored})\n`,
    )
  return [
    {
      flaw: 'checks only writes',
      open: () => ({ ...port({}), read: async ({ resource }) => Number(await redis.get(counterKey(resource))) }),
      caughtBy: ['a pause after the check loses no update', /the counter is 1, not 2/],
    },
    {
      flaw: 'compares tokens as text',
      open: () => port({ isStale: 'ARGV[1] < highest' }),
      caughtBy: ['tokens of every size are compared exactly', /the holder was rejected/],
    },
    {
      flaw: 'stores the token with tostring',
      open: () => port({ stored: 'tostring(tonumber(ARGV[1]))' }),
      caughtBy: ['a lower token is rejected', /a former holder was accepted/],
    },
    {
      flaw: 'does not validate tokens',
      open: () => port({}),
      caughtBy: ['invalid tokens are rejected', /an invalid token was accepted/],
    },
  ]
}
