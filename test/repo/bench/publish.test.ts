// The parts of `npm run bench -- publish` that decide what a reader sees: failed samples, and the generated blocks.
import t from 'tap'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describeFileSystem } from '../../../bench/file-system.ts'
import { idleWarmUpLoad } from '../../../bench/peers/footprint.ts'
import { blocksOf, publishedPart, sections, withBlocks } from '../../../bench/published.ts'
import { Collector } from '../../../bench/report.ts'
import { root } from '../../support/checkout.ts'

const page = readFileSync(join(root, 'bench/README.md'), 'utf8')

t.test('a sample that fails is taken again, and the page lists the failure', async (t) => {
  t.capture(console, 'error')
  t.capture(console, 'log')
  const collector = new Collector()
  let attempts = 0
  const result = await collector.sample('etcd', 1, async () => {
    if (++attempts === 1) throw new Error('the server closed the connection')
    return { restart: [1.25, 's'] }
  })
  collector.add('etcd', result?.figures ?? {})
  collector.add(idleWarmUpLoad, { 'warm-up': [180, 's'] })
  const published = withBlocks(page, blocksOf('footprint', collector.report(new Date(0))))
  t.match(published, /\| etcd +\| 1\.25 +\|/)
  t.match(published, '- etcd: `Error: the server closed the connection`')
  t.same(collector.abandoned, [])
})

t.test('the page states the warm-up and the file system', async (t) => {
  const collector = new Collector()
  collector.add('etcd', { 'idle CPU': [3, '%'] })
  collector.add(idleWarmUpLoad, { 'warm-up': [180, 's'] })
  const { footprint } = blocksOf('footprint', { ...collector.report(new Date(0)), fileSystem: 'xfs with a journal' })
  t.match(footprint, /\| etcd +\| 3\.00 +\|\n\n.* warm-up of 180 s\.\n\nMeasured .*, on xfs with a journal\.$/)
})

t.test('the file system of a directory is named', { skip: process.platform !== 'linux' }, async (t) => {
  t.equal(describeFileSystem('/dev/shm'), 'tmpfs without a journal')
  t.equal(describeFileSystem(join(root, 'missing')), 'an unknown file system')
})

t.test('a load is abandoned after three failed attempts in a row', async (t) => {
  t.capture(console, 'error')
  const collector = new Collector()
  const fail = () => collector.sample('etcd', 1, () => Promise.reject(new Error('refused')))
  t.same([await fail(), await fail()], [null, null])
  t.same(collector.abandoned, ['etcd'])
  t.equal(collector.report(new Date(0)).failures.length, 3)
})

t.test('the table of TLS and access keys has only the secured clusters', async (t) => {
  const collector = new Collector()
  collector.add('Go, C = 64, plaintext, Holdfast', { pairs: [500, '/s'], 'ratio to plaintext': [1, ''] })
  collector.add('Go, C = 64, TLS and keys, Holdfast', { pairs: [400, '/s'], 'ratio to plaintext': [0.8, ''] })
  const { access } = blocksOf('access', collector.report(new Date(0)))
  t.match(access, /- \|\n\| Go +\| C = 64 +\| 400 +\| 0\.80 +\|\n\n/)
})

t.test('the fleet has a table of throughput for each closed loop, and one of latency for the paced load', async (t) => {
  const collector = new Collector()
  const row = 'etcd, clientv3, plaintext'
  collector.add(`Go, C = 4, ${row}`, { pairs: [400, '/s'], p99: [4, 'ms'] })
  collector.add(`Go, C = 1, ${row}`, { pairs: [100, '/s'], p99: [1, 'ms'] })
  collector.add(`Go, paced, ${row}`, { p99: [9, 'ms'], 'client CPU/pair': [900, 'µs'] })
  const { fleet = '' } = blocksOf('fleet', collector.report(new Date(0)))
  const rows = fleet.split('\n').filter((line) => line.startsWith('| etcd'))
  t.same(
    rows.map((line) => line.replaceAll(' ', '')),
    ['|etcd|clientv3|plaintext|400|', '|etcd|clientv3|plaintext|100|', '|etcd|clientv3|plaintext|9.00|'],
  )
})

t.test('other builds are not published', async (t) => {
  const collector = new Collector()
  for (const load of ['Holdfast', 'Holdfast (before)']) collector.add(load, { restart: [1, 's'] })
  t.same(
    publishedPart(collector.report(new Date(0))).figures.map(({ load }) => load),
    ['Holdfast'],
  )
})

t.test('a block replaces only the text between its markers', async (t) => {
  t.equal(withBlocks('a\n<!-- x -->\nold\n<!-- /x -->\nb', { x: '$&' }), 'a\n<!-- x -->\n\n$&\n\n<!-- /x -->\nb')
  t.throws(() => withBlocks('a', { x: 'new' }), /lacks the markers/)
  for (const name of [...sections, 'capacity']) t.not(withBlocks(page, { [name]: 'new' }), page, name)
})
