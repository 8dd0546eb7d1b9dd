// Runs the shell blocks of the HTTP guide, and the example `curl`, which the titles call the program.
// The cases that outlast a TTL are in http-guide.lease.release.test.ts.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { withSettings } from '../../search/drill/recipes.ts'
import { root } from '../../support/checkout.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { freePort, until } from '../../support/processes/process-cluster.ts'
import { FaultProxy } from '../../support/proxies/fault-proxy.ts'
import { blockBelow, curlProgram, openStep, page, programWith, startScript } from './curl-program.ts'

t.setTimeout(300_000)
// The cases mostly wait for the timeouts of curl.
t.jobs = 4

async function startCluster(t: Test, nodes = 1) {
  const cluster = await TestCluster.start({ nodes })
  t.teardown(() => cluster.stop())
  const client = cluster.client()
  const inspect = () => client.inspect('report')
  const untilQueued = () => until('the script is queued', async () => (await inspect()).queueLength === 1)
  return { cluster, client, endpoints: cluster.endpoints, inspect, untilQueued }
}

/** The first of the endpoints belongs to a follower, which `cutOff` separates from the other two nodes. */
async function startWithFollowerFirst(t: Test) {
  const { cluster } = await startCluster(t, 3)
  const follower = cluster.nodes.findIndex((node) => node !== cluster.leader)
  const others = cluster.endpoints.toSpliced(follower, 1)
  return {
    endpoints: [cluster.endpoints[follower] ?? '', ...others],
    client: cluster.client({ endpoints: others }),
    cutOff: () => cluster.partition([cluster.nodes[follower] ?? '']),
  }
}

async function startProxy(t: Test, endpoint = ''): Promise<FaultProxy> {
  const { hostname, port } = new URL(endpoint)
  const proxy = await FaultProxy.to({ host: hostname, port: Number(port) })
  t.teardown(() => proxy.close())
  return proxy
}

const firstBlock = 'Acquire, renew and release a lock'
/** Curl's messages about the nodes that the program has left. */
const onlyCurlErrors = /^(curl: .*\n)*$/
const unused = { holders: [], queueLength: 0 }
const bothSteps = /^first step, with token (\d+)\nsecond step, with token \1\n$/

t.test('the guide has fewer than 925 words beside its programs', async (t) => {
  const words = readFileSync(join(root, page), 'utf8')
    .replaceAll(/```.*?```/gs, '')
    .trim()
    .split(/\s+/)
  t.ok(words.length < 925, `${words.length} words`)
})

t.test('the first block acquires, renews and releases', async (t) => {
  const { endpoints, inspect } = await startCluster(t)
  const result = await startScript(t, blockBelow(firstBlock, endpoints)).ended
  t.match(result, { code: 0, out: /"validForMs".*"released":true/, err: '' })
  t.match(await inspect(), unused)
})

t.test('the first block fails without a grant, also after a 202', async (t) => {
  const { client, endpoints, inspect } = await startCluster(t)
  const { token } = await client.acquire('report')
  const block = blockBelow(firstBlock, endpoints)
  t.match(await startScript(t, block).ended, { code: 22, out: '', err: /423/ })
  const polling = withSettings(block, { '"ttlMs": 30000': '"waitMs": 60000, "pollMs": 0' })
  t.match(await startScript(t, polling).ended, { code: 1, out: '' })
  t.match(await inspect(), { holders: [{ token }] })
})

t.test('the program waits through a 202, runs its steps and releases', async (t) => {
  const { client, endpoints, inspect, untilQueued } = await startCluster(t)
  const lock = await client.acquire('report')
  // The trace shows the statuses that the script has seen.
  const script = startScript(t, `set -x\n${curlProgram(endpoints)}`)
  await untilQueued()
  await until('the script has seen a 202', async () => script.output.err.includes('[[ 202 == 202 ]]'))
  t.equal(script.output.out, '')
  await lock.release()
  t.match(await script.ended, { code: 0, out: bothSteps })
  t.match(await inspect(), unused)
})

t.test('the program fails if the lock stays busy, and leaves the queue', async (t) => {
  const { client, endpoints, inspect } = await startCluster(t)
  const { token } = await client.acquire('report')
  // Bash counts its seconds from this value, so the minute is almost over.
  const script = startScript(t, curlProgram(endpoints), { SECONDS: '59' })
  t.match(await script.ended, { code: 1, out: '', err: /^not acquired: 202/ })
  t.match(await inspect(), { holders: [{ token }], queueLength: 0 })
})

t.test('the program shows the error of a dead first node, and moves on', async (t) => {
  const { endpoints, inspect } = await startCluster(t)
  const dead = `http://127.0.0.1:${await freePort()}`
  t.match(await startScript(t, curlProgram([dead, ...endpoints])).ended, {
    code: 0,
    out: bothSteps,
    err: /^curl: \(7\) /,
  })
  t.match(await inspect(), unused)
})

t.test('the program moves on from a hung first node, and finds the grant whose response was lost', async (t) => {
  const { endpoints, inspect } = await startCluster(t)
  const hung = await startProxy(t, endpoints[0])
  hung.back = { kind: 'cut' }
  const result = await startScript(t, curlProgram([hung.url, ...endpoints])).ended
  t.match(result, { code: 0, out: bothSteps, err: onlyCurlErrors })
  t.match(result.out, /token \d{13}000\n/, 'the first token of a cluster is a whole millisecond')
  t.match(await inspect(), unused)
})

t.test('the program gets the lock although it waits at a node that is cut off from the leader', async (t) => {
  const { client, endpoints, cutOff } = await startWithFollowerFirst(t)
  const lock = await client.acquire('report')
  const script = startScript(t, curlProgram(endpoints))
  await until('the script is queued', async () => (await client.inspect('report')).queueLength === 1)
  await using _partition = cutOff()
  await lock.release()
  t.match(await script.ended, { code: 0, out: bothSteps, err: onlyCurlErrors })
  t.match(await client.inspect('report'), unused)
})

t.test('the program keeps the lock although its node is cut off during a step', async (t) => {
  const { endpoints, cutOff } = await startWithFollowerFirst(t)
  const script = startScript(t, programWith(endpoints, [openStep, 'echo next']))
  await script.stepStarted()
  await using _partition = cutOff()
  script.endStep()
  t.match(await script.ended, { code: 0, out: /^started\nnext\n$/, err: onlyCurlErrors })
})

for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const)
  t.test(`after ${signal}, the program releases only when its step has ended, and starts no other`, async (t) => {
    const { endpoints, inspect } = await startCluster(t)
    const check = `curl -s -d "{\\"token\\": $0}" -H content-type:application/json ${endpoints[0]}/v1/locks/report/check`
    const step = `sh -c 'echo started; read -r _; ${check}' "$token"`
    const script = startScript(t, programWith(endpoints, [step, 'echo next']))
    await script.stepStarted()
    script.child.kill(signal)
    t.match(await inspect(), { holders: [Object] })
    script.endStep()
    const { code, out } = await script.ended
    t.equal(code, 1)
    t.match(out, /^started\n\{"lock":"report","valid":true,.*\}$/)
    t.match(await inspect(), unused)
  })

t.test('after SIGTERM, a waiting program leaves the queue', async (t) => {
  const { client, endpoints, inspect, untilQueued } = await startCluster(t)
  const { token } = await client.acquire('report')
  const script = startScript(t, curlProgram(endpoints))
  await untilQueued()
  script.child.kill('SIGTERM')
  t.match(await script.ended, { code: 1, out: '' })
  t.match(await inspect(), { holders: [{ token }], queueLength: 0 })
})

t.test('the program exits with the code of a failed step, and releases', async (t) => {
  const { endpoints, inspect } = await startCluster(t)
  const script = startScript(t, programWith(endpoints, [`sh -c 'exit 7'`, 'echo next']))
  t.same(await script.ended, { code: 7, out: '', err: '' })
  t.match(await inspect(), unused)
})

for (const [when, steps, err] of [
  ['before a step', [openStep, 'echo next'], /^not renewed: 412/],
  ['in the last step', [openStep], /^not released: 412/],
] as const)
  t.test(`the program fails if it loses the lock ${when}`, async (t) => {
    const { cluster, endpoints } = await startCluster(t)
    const script = startScript(t, programWith(endpoints, steps))
    await script.stepStarted()
    await cluster.breakLock('report')
    script.endStep()
    t.match(await script.ended, { code: 1, out: /^started\n$/, err })
  })

t.test('the program starts no step if the machine was suspended while a renewal was in flight', async (t) => {
  const { endpoints } = await startCluster(t)
  const suspension = `echo '100.00 0' >uptime
    curl() { command curl "$@" || return; if [[ $* == */renew ]]; then echo '129.50 0' >uptime; fi; }`
  const printed = withSettings(curlProgram(endpoints), { '/proc/uptime': 'uptime' })
  t.match(await startScript(t, `${suspension}\n${printed}`).ended, { code: 1, out: '', err: /^deadline passed/ })
})

t.test('the program starts again with a new ID if the grant of its request has already ended', async (t) => {
  const { endpoints } = await startCluster(t)
  const earlierGrant = `call $(($(now) + 30000)) POST acquire "{\\"requestId\\":\\"$id\\",\\"ttlMs\\":30000}"
    call $(($(now) + 30000)) POST release "$(jq '{token}' <<<"$body")"`
  const printed = withSettings(curlProgram(endpoints), { 'trap cancel EXIT': earlierGrant })
  t.match(await startScript(t, `set -x\n${printed}`).ended, { code: 0, out: bothSteps, err: /status=409/ })
})

t.test('the program skips a node of another cluster, and leaves its lock alone', async (t) => {
  const own = await startCluster(t)
  const other = await startCluster(t)
  const { token } = await other.client.acquire('report')
  const first = await startProxy(t, own.endpoints[0])
  const script = startScript(t, programWith([first.url, ...other.endpoints, ...own.endpoints], [openStep]))
  await script.stepStarted()
  t.match(await own.inspect(), { holders: [{ token: Number }] })
  await first.close()
  script.endStep()
  t.match(await script.ended, { code: 0, err: onlyCurlErrors })
  t.match(await own.inspect(), unused)
  t.match(await other.inspect(), { holders: [{ token }] })
})

t.test('the program encodes its name, and gives back a lock with another name', async (t) => {
  const { client, endpoints } = await startCluster(t)
  const printed = withSettings(curlProgram(endpoints), { 'lock=report': `lock='jobs/café 100%'` })
  t.match(await startScript(t, printed).ended, { code: 0, out: bothSteps })
  const encodedTwice = withSettings(printed, { '|@uri': '|@uri|@uri' })
  t.match(await startScript(t, encodedTwice).ended, { code: 1, out: '', err: /^not acquired: 200/ })
  t.match(await client.inspect(encodeURIComponent('jobs/café 100%')), unused)
})

t.test('the example of sessions prints what the guide shows, and closes its sessions', async (t) => {
  const { client, endpoints } = await startCluster(t)
  const heading = 'Sessions, ephemeral locks and sequence numbers'
  const out = printedCode({ page, heading, language: 'text' })
  // The first counter of a cluster is a whole millisecond, so only the last three digits are the same in every run.
  const withoutTime = (text: string): string => text.replaceAll(/\d{13}(?=\d{3}\b)/g, '')
  const result = await startScript(t, blockBelow(heading, endpoints)).ended
  t.same({ ...result, out: withoutTime(result.out) }, { code: 0, out: withoutTime(out), err: '' })
  t.match(await client.inspect('red'), unused)
})
