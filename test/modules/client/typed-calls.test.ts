// Tests the overloads of `LockClient`: type arguments, tuples, and options before the work. The compiler checks the
// types, and fails on a `@ts-expect-error` that finds no error.
import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'

type IsSame<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false

/** Returns its argument, and compiles only if the argument has exactly the type `Expected`. */
function typed<Expected>() {
  return <Actual>(value: Actual, ..._same: IsSame<Actual, Expected> extends true ? [] : [never]): Actual => value
}

interface Address {
  readonly port: number
}

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())
const client = cluster.client()

t.test('a type argument types the value of an election', async (t) => {
  const election = client.elect<Address>('api', { value: { port: 80 } })
  await cluster.until(election.elected())
  const leader = await cluster.until(client.leader<Address>('api'))
  t.equal(typed<number | undefined>()(leader?.value.port), 80)
  // @ts-expect-error The port must be a number.
  await cluster.until(election.proclaim({ port: '81' }))
  await cluster.until(election.proclaim({ port: 82 }))
  const leaders = client.observe<Address>('api')
  t.equal(typed<number | undefined>()((await cluster.until(leaders.next())).value?.value.port), 82)
  t.same(typed<unknown>()((await cluster.until(client.leader('api')))?.value), { port: 82 })
  await cluster.until(Promise.all([leaders.return(), election.resign()]))

  // @ts-expect-error The value must be an address.
  await cluster.until(client.elect<Address>('api', { value: 80 }).resign())
  // @ts-expect-error The value must be an address.
  await cluster.until(client.lead<Address>('api', { value: 80 }, () => {}))
})

t.test('a type argument types the metadata of holders', async (t) => {
  await cluster.until(client.acquire('server', { metadata: { port: 80 } }))
  const { holders } = await cluster.until(client.inspect<Address>('server'))
  t.equal(typed<number | undefined>()(holders[0]?.metadata?.port), 80)
  const { value: listed } = await cluster.until(client.listLocks<Address>('server').next())
  t.equal(typed<number | undefined>()(listed?.holders[0]?.metadata?.port), 80)
  const watched = async () => {
    for await (const event of client.watch<Address>('server')) if (event.type === 'held') return event.holder.metadata
    return null
  }
  t.same(typed<Address | null>()(await cluster.until(watched())), { port: 80 })
  const untyped = await cluster.until(client.inspect('server'))
  t.equal(typed<unknown>()(untyped.holders[0]?.metadata?.['port']), 80)
})

t.test('withLocks() passes tuples for a fixed number of names, and arrays otherwise', async (t) => {
  const pair = client.withLocks(['b', 'a'], ({ tokens, locks: [first, second] }) => {
    t.same(typed<readonly [number, number]>()(tokens), [first.token, second.token])
    return [first.name, second.name]
  })
  t.same(await cluster.until(pair), ['b', 'a'])
  const one = await cluster.until(client.withLocks(['a'] as const, { waitMs: 0 }, ({ tokens }) => tokens))
  t.equal(typed<readonly [number]>()(one).length, 1)
  const many = await cluster.until(client.withLocks('a b c'.split(' '), ({ tokens }) => tokens))
  t.equal(typed<readonly number[]>()(many).length, 3)
})

t.test('once(), lead() and schedule() accept their options before the work', async (t) => {
  const ownerOf = async (name: string) => (await client.inspect(name)).holders[0]?.owner
  const once = await cluster.until(client.once('job', 'today', { owner: 'once' }, ({ lock }) => ownerOf(lock.name)))
  t.equal(once.ran && typed<string | null | undefined>()(once.result), 'once')

  const owners: unknown[] = []
  await cluster.until(client.lead('lead', { owner: 'lead' }, async ({ lock }) => owners.push(await ownerOf(lock.name))))
  cluster.setDate('2026-12-24T23:59:59Z')
  const schedule = client.schedule('daily', '@daily', { owner: 'schedule' }, async ({ lock, plannedAt }) => {
    owners.push(await ownerOf(lock.name), plannedAt.toISOString())
  })
  await cluster.advance(2000)
  await cluster.until(schedule.stop())
  t.same(owners, ['lead', 'schedule', '2026-12-25T00:00:00.000Z'])
})

t.test('options before the work are checked, and the work is required', async (t) => {
  const misspelled = { code: 'invalid_option', message: /did you mean ttlMs/ }
  const noWork = { code: 'invalid_option', message: /^work: must be a function/ }
  const work = () => t.fail('the work must not run')
  // @ts-expect-error There is no such option.
  await t.rejects(client.once('x', 'today', { ttl: 5 }, work), misspelled)
  // @ts-expect-error There is no such option.
  await t.rejects(client.lead('x', { ttl: 5 }, work), misspelled)
  // @ts-expect-error There is no such option.
  t.throws(() => client.schedule('x', '@daily', { ttl: 5 }, work), misspelled)
  // @ts-expect-error The work is missing.
  await t.rejects(client.once('x', 'today', {}), noWork)
  // @ts-expect-error The work is missing.
  await t.rejects(client.lead('x', {}), noWork)
  // @ts-expect-error The work is missing.
  t.throws(() => client.schedule('x', '@daily', {}), noWork)
})
