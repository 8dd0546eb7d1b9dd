// Workers in Python, Node.js and Go join a group, one of them leads, and a router follows them. A network partition
// then cuts off the only node that the leading worker can reach. That worker leaves the group, another one leads, and
// the first joins again when the partition heals.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { leaderOf, startCluster, until } from '../cluster.js'
import { startProgram } from '../processes.js'

const folder = import.meta.dirname
const binaries = mkdtempSync(join(tmpdir(), 'group-membership-'))
process.once('exit', () => rmSync(binaries, { recursive: true }))
execFileSync('go', ['build', '-o', join(binaries, 'worker'), '.'], { cwd: folder, stdio: 'inherit' })
// An application would install the package instead.
process.env.PYTHONPATH = join(folder, '../../clients/python/src')

const cluster = await startCluster({ faults: true })
const minority = await leaderOf(cluster.nodes)

process.env.HOLDFAST_ENDPOINTS = minority.url
const anna = startProgram(folder, 'worker.py', 'anna')
const first = await anna.heard((line) => 'leading' in line)

process.env.HOLDFAST_ENDPOINTS = cluster.nodes.map(({ url }) => url).join(',')
const others = [startProgram(folder, 'worker.js', 'berta'), startProgram(binaries, 'worker', 'clara')]
const router = startProgram(folder, 'router.js', 'router')
await routesTo(['anna', 'berta', 'clara'])

console.log(`\nA network partition cuts off ${minority.id}, together with anna`)
const linesBefore = router.said.length
cluster.isolate(minority)
const second = await Promise.race(others.map((worker) => worker.heard((line) => 'leading' in line)))
assert.deepEqual(anna.said.at(-1), { stopped: first.leading }, 'anna stops before another worker leads')
assert.ok(second.leading > first.leading, 'the new leader has a higher fencing token')
await routesTo(['berta', 'clara'])

console.log('\nThe network partition heals')
cluster.heal()
await routesTo(['anna', 'berta', 'clara'])
for (const { ready } of router.said.slice(linesBefore)) assert.ok(ready.includes('berta') && ready.includes('clara'))

console.log('\nAll programs shut down')
const programs = [anna, ...others, router]
for (const program of programs) program.kill('SIGTERM')
assert.deepEqual(await Promise.all(programs.map(({ ended }) => ended)), [0, 0, 0, 0])
await cluster.stop()
console.log('\nanna left the group and joined it again, and the router always had a worker.')

/** @param {string[]} names */
function routesTo(names) {
  return until(`the router uses ${names.join(', ')}`, async () => router.said.at(-1)?.ready.join() === names.join())
}
