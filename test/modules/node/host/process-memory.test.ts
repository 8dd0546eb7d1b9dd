import t from 'tap'
import { execFileSync } from 'node:child_process'
import { pathToFileURL } from 'node:url'
import { connectionsFor, oldGenerationBytes, tableBytesFor } from '../../../../src/node/host/process-memory.ts'
import { root } from '../../../support/checkout.ts'

const mebibyte = 2 ** 20

t.test('the lock table gets a third of the available heap, limited by the memory of the machine', async (t) => {
  const tableOf = (heap: number, machine: number) =>
    tableBytesFor({ heapBytes: heap * mebibyte, machineBytes: machine * mebibyte }) / mebibyte
  t.same([tableOf(524, 1024), tableOf(4144, 24_576), tableOf(4144, 512), tableOf(100, 1024)], [132, 1338, 59, 8])
})

t.test('connections get a third of the memory, unless the process itself needs more than the rest', async (t) => {
  const connectionsOf = (machine: number, usesTls: boolean) =>
    connectionsFor({ heapBytes: 4144 * mebibyte, machineBytes: machine * mebibyte }, usesTls)
  t.same([connectionsOf(1024, true), connectionsOf(1024, false), connectionsOf(336, true)], [7281, 21_845, 2389])
  t.same([connectionsOf(256, true), connectionsOf(256, false), connectionsOf(192, true)], [682, 2048, 341])
})

t.test('the limit of the old generation follows the flags as Node.js reads them', async (t) => {
  const cases = {
    '': 1000,
    '--max-old-space-size=256': 256,
    '--max_old_space_size="256" --enable-source-maps': 256,
    '--max-old-space-size=256 --max-old-space-size=512': 512,
    '--max-old-space-size=0': 1000,
    '--max-old-space-size-percentage 12.5 --max-old-space-size=256': 500,
    '--max-semi-space-size=64': 808,
    '--max-semi-space-size=64 --max-old-space-size=256': 256,
  }
  const sizes = { heapBytes: 1000 * mebibyte, machineBytes: 4000 * mebibyte }
  for (const [flags, size] of Object.entries(cases)) t.equal(oldGenerationBytes(flags, sizes) / mebibyte, size, flags)
})

t.test('memory is reported as low before the heap is exhausted, and not when it holds only garbage', async (t) => {
  const releaseInfo = `
    import { createMemory, tableBytesMax } from '${pathToFileURL(`${root}src/node/host/process-memory.ts`).href}'
    const isLow = () => new Promise((resolve) => createMemory(1).freeBytes((_, bytes) => resolve(bytes < 32 * 2 ** 20)))
    const kept = []
    while (!(await isLow())) kept.push(new Array(2 ** 17).fill(0))
    const keptMiB = kept.splice(0).length
    console.log(JSON.stringify({ keptMiB, isLowAfterwards: await isLow(), tableMiB: tableBytesMax() / 2 ** 20 }))`
  // Node.js chooses the larger young generation by itself, but only on a large machine.
  for (const young of [[], ['--max-semi-space-size=64']]) {
    const flags = [...young, '--input-type=module', '-e', releaseInfo]
    const env = { NODE_OPTIONS: '--max-old-space-size=128' }
    const result = JSON.parse(execFileSync(process.execPath, flags, { encoding: 'utf8', env }))
    t.ok(result.keptMiB > 64, `${result.keptMiB} MiB were usable`)
    t.equal(result.isLowAfterwards, false)
    t.ok(result.tableMiB <= 16, `the lock table may have ${result.tableMiB} MiB`)
  }
})
