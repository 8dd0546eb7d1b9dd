// Tests multi-locks, lock delays, `break`, queue positions and long lists of holders through the CLI.
import t from 'tap'
import { callCluster } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { environmentFor, holdfast, isFree, start, waitersOf } from '../../support/processes/command-line.ts'

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const here = environmentFor(url)

t.test('run --also waits for all its locks, and its command is terminated when one of them is broken', async (t) => {
  const taken = await holdfast(t, ['acquire', 'b', '--also', 'c', '--ttl', '10m', '--owner', 'script'], here)
  const [b = '', c = ''] = taken.out.split('\n')
  const command = ['sh', '-c', 'echo "got $HOLDFAST_TOKENS"; exec sleep 600']
  const run = start(
    t,
    ['run', 'a', '--also', 'b', '--wait', '10m', '--grace', '0', '--owner', 'both', '--', ...command],
    here,
  )
  await until(
    'it waits',
    async () => (await callCluster(`${url}/v1/locks/a`, { method: 'GET' })).body['severalCount'] === 1,
  )
  t.match((await holdfast(t, ['show', 'b'], here)).out, /script .* alive, renewed [^]*- +both +multi-lock .* b\n/)
  t.match(await holdfast(t, ['release', 'b', b, 'c'], here), { code: 112, err: /c must be followed by its token/ })
  t.match(await holdfast(t, ['release', 'b', b, 'c', c], here), { code: 0 })
  await run.waitForOutput(`got ${Number(c) + 1} ${Number(c) + 2}`)
  t.match(await holdfast(t, ['break', 'b', '--token', b], here), { code: 117, err: /Nothing was done/ })
  t.match(await holdfast(t, ['break', 'b', '--reason', 'it hangs'], here), { code: 0, out: /^took b from both/ })
  t.match(await run.ended, { code: 114, err: 'b was lost (it was broken by force: "it hangs")' })
  t.ok(await isFree(url, 'a'))
})

t.test('--show-position prints the sequence number that the command later gets', async (t) => {
  const token = (await holdfast(t, ['acquire', 'line', '--ttl', '10m', '--show-position'], here)).out.trim()
  const command = ['--show-position', '--', 'sh', '-c', 'echo "$HOLDFAST_SEQUENCE"']
  const waiters = []
  for (const verb of [['run', '--wait', '10m'], ['elect']]) {
    const position = waiters.push(start(t, [...verb, 'line', ...command], here))
    await until('it waits', async () => (await waitersOf(url, 'line')) === position)
  }
  await holdfast(t, ['release', 'line', token], here)
  for (const [index, { ended }] of waiters.entries()) {
    const { out, err } = await ended
    t.match(err, `holdfast: waiting for line at position ${index + 1}, with sequence number ${Number(out)}\n`)
  }
})

t.test('show and ls list every holder of a large group', async (t) => {
  const join = (index: number) =>
    callCluster(`${url}/v1/locks/crowd/acquire`, { body: { mode: 'shared', ttlMs: 600_000, owner: `member-${index}` } })
  await Promise.all(Array.from({ length: 100 }, (_, index) => join(index)))
  await join(100)
  t.match(JSON.parse((await holdfast(t, ['show', 'crowd', '--json'], here)).out), { holders: { length: 101 } })
  t.match(JSON.parse((await holdfast(t, ['ls', '--owner', 'member-100', '--json'], here)).out), {
    locks: [{ lock: 'crowd', holders: { length: 101 } }],
  })
})

t.test('close-sessions leaves a lock with its holder, unless it is forced', async (t) => {
  const { session } = (await callCluster(`${url}/v1/sessions`, { body: { ttlMs: 600_000 } })).body
  await callCluster(`${url}/v1/locks/scanner/acquire`, { body: { session } })
  const close = (...flags: string[]) => holdfast(t, ['close-sessions', ...flags, String(session)], here)
  t.match(await close(), { code: 0, out: 'revoked 1 session\n', err: /stays held.*--force/ })
  t.match((await holdfast(t, ['show', 'scanner'], here)).out, 'revoked, ends within')
  t.match(await close('--revoke'), { code: 112, err: /unknown option '--revoke'/ })
  t.match(await close('--force'), { code: 0, out: 'closed 1 session\n', err: /^$/ })
  t.ok(await isFree(url, 'scanner'))
})

t.test('a lock enters cooldown for its lock delay when an operator closes the session of its holder', async (t) => {
  const { session } = (await callCluster(`${url}/v1/sessions`, { body: { ttlMs: 600_000 } })).body
  await callCluster(`${url}/v1/locks/printer/acquire`, { body: { session, lockDelayMs: 600_000 } })
  t.match(await holdfast(t, ['close-sessions', '--force', String(session)], here), { code: 0 })
  t.match((await holdfast(t, ['show', 'printer'], here)).out, 'in cooldown for')
})
