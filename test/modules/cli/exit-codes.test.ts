import { errorCodes } from '../../../src/api/errors.ts'
import { HoldfastError } from '../../../src/client/types/errors.ts'
import { exitCodes } from '../../../src/cli/common/exit-codes.ts'
import { Failure, failureAsJson, failureOf } from '../../../src/cli/common/failures.ts'
import t from 'tap'

t.test('every exit reason has its own exit code, outside the range that commands use', async (t) => {
  const { cannot_run, no_such_command, ...own } = exitCodes
  t.same([cannot_run.code, no_such_command.code], [126, 127])
  const codes = Object.values(own).map(({ code }) => code)
  t.equal(new Set(codes).size, codes.length)
  for (const code of codes) t.ok(code >= 112 && code <= 121, String(code))
})

t.test('every error code of the API gives a one-line message and an exit code', async (t) => {
  for (const code of errorCodes) {
    const failure = failureOf(new HoldfastError(code, `${code}: something.`))
    t.ok(failure.ending in exitCodes, code)
    t.match(failure.message, /^\S[^\n]*$/)
    t.notMatch(failure.message, /\.\.|: \.|undefined/)
  }
})

t.test(
  'an error code from a later server version counts as a rejection, and its message says what to do',
  async (t) => {
    const error: unknown = Object.assign(new HoldfastError('not_found', 'closed: the lock is closed.'), {
      code: 'closing',
    })
    const failure = failureOf(error)
    t.equal(failure.ending, 'refused')
    t.match(failure.message, /the lock is closed\. Nothing was done\. The cluster runs a newer release/)
    t.match(failureAsJson(failure), { error: { ending: 'refused', code: 'closing' } })
  },
)

t.test('a lock_held error names the holder, with control characters escaped', async (t) => {
  const holder = {
    session: null,
    owner: 'worker\u001b[2J',
    mode: 'exclusive',
    token: 7,
    sequence: 9,
    heldMs: 192_000,
    expiresInMs: 1000,
    metadata: null,
  } as const
  const error = new HoldfastError('lock_held', 'lock_held: held', {
    details: { lock: 'jobs', holders: [holder], queueLength: 2 },
  })
  const failure = failureOf(error)
  t.equal(failure.ending, 'not_acquired')
  t.match(
    failure.message,
    /^jobs is held by worker\\x1b\[2J \(token 7, for 3m12s, 2 waiting\)\. Use --wait .*`holdfast show jobs`/,
  )
  t.match(failureAsJson(failure), { error: { ending: 'not_acquired', code: 'lock_held', queueLength: 2 } })
})

t.test('a suggested command does not contain a lock name that a shell would interpret', async (t) => {
  for (const lock of ['a b', '$(id)', '--json', 'a\n']) {
    const error = new HoldfastError('lock_held', 'held', { details: { lock, holders: [], queueLength: 0 } })
    t.match(failureOf(error).message, '`holdfast show NAME`')
  }
})

t.test('failureOf keeps a Failure as it is, and rethrows unknown errors as bugs', async (t) => {
  const failure = new Failure('usage', 'wrong')
  t.equal(failureOf(failure), failure)
  t.throws(() => failureOf(new TypeError('oops')), /oops/)
})
