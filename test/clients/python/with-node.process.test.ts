// Tests the Python client together with the Node.js client and its PostgreSQL guard.
import t from 'tap'
import type { Test } from 'tap'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { LockClient } from '../../../src/client/index.ts'
import { guardedTransaction, postgresGuardSql } from '../../../src/guard/index.ts'
import { startPostgres, untilOneWaits } from '../../support/stores/postgres-server.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { operatorAt, packageDirectory, startPython } from '../../support/toolchains/python.ts'

t.setTimeout(300_000)

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const operator = operatorAt(url)
const python = (t: Test, program: string) =>
  startPython(t, `clock.stop()\nclient = holdfast.Client(ttl=600)\n${program}`, { env: { HOLDFAST_ENDPOINTS: url } })

t.test('Python and Node.js candidates share an election, and observe each other', async (t) => {
  await using node = new LockClient({ endpoints: [url], owner: 'node', ttlMs: 600_000, timeoutMs: 600_000 })
  const observer = python(
    t,
    'for leader in client.observe("primary 1"): print(leader and (leader.owner, leader.value))',
  )
  t.equal(await observer.line(), 'None')
  const election = node.elect('primary 1', { value: 1 })
  t.equal(await observer.line(), "('node', 1)")
  const candidate = python(
    t,
    `
signal.signal(signal.SIGTERM, lambda *_: client.close())
def work(lock):
    lock.proclaim({"port": int(input())})
    lock.lost.wait()
client.lead("primary 1", work, owner="python", value="starting")
print("closed")`,
  )
  await operator.queued('primary 1')
  await election.resign()
  t.equal(await observer.line(), "('python', 'starting')")
  candidate.resume('80')
  t.equal(await observer.line(), "('python', {'port': 80})")
  t.match(await node.leader('primary 1'), { owner: 'python', value: { port: 80 } })
  election.campaign()
  await operator.queued('primary 1')
  await node.pause('primary 1')
  candidate.child.kill('SIGTERM')
  t.same(await candidate.rest(), ['closed'])
  t.equal(await observer.line(), 'None', 'a paused election has no leader, although a candidate waits')
})

t.test('each guard rejects a token below one that the other has seen', async (t) => {
  const postgres = await startPostgres(t)
  const resource = "it's 100% é \\ $1 :name"
  const connection = await postgres.connect()
  const observer = await postgres.connect()
  const fromNode = (token: number) => guardedTransaction(connection, { resource, token }, async () => 'written')
  await connection.query(postgresGuardSql())
  await fromNode(5)
  const program = startPython(t, readFileSync(join(packageDirectory, 'tests/programs/guard_tokens.py'), 'utf8'), {
    env: { DATABASE_URL: postgres.url, RESOURCE: resource, TOKENS: '4 7' },
  })
  t.match(await program.line(), `token_stale: token 4 is stale for ${resource}: 5 was seen`)
  t.equal(await program.line(), 'guarded')
  const late = t.rejects(fromNode(6), { code: 'token_stale', details: { highest: 7 } })
  await untilOneWaits(observer)
  program.resume()
  await late
  t.same(await program.rest(), ['committed'])
})
