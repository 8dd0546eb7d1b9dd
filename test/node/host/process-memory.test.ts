import t from 'tap'
import { execFileSync } from 'node:child_process'
import { pathToFileURL } from 'node:url'
import { tableBytesFor } from '../../../src/node/host/process-memory.ts'
import { root } from '../../support/compiled.ts'

const mebibyte = 2 ** 20

t.test('the lock table gets a third of what the heap has for it, and no more than the machine holds', async (t) => {
  const tableOf = (heap: number, machine: number) =>
    tableBytesFor({ heapBytes: heap * mebibyte, machineBytes: machine * mebibyte }) / mebibyte
  t.same([tableOf(524, 1024), tableOf(4144, 24_576), tableOf(4144, 512), tableOf(100, 1024)], [132, 1338, 59, 8])
})

t.test('a heap that is nearly full has little free, unless it is full of garbage', async (t) => {
  const program = `
    import { createMemory } from '${pathToFileURL(`${root}/build/src/node/host/process-memory.js`).href}'
    const isLow = () => new Promise((resolve) => createMemory(1).freeBytes((_, bytes) => resolve(bytes < 32 * 2 ** 20)))
    const kept = Array.from({ length: 85 }, () => new Array(2 ** 17).fill(0))
    const whileKept = await isLow()
    kept.length = 0
    console.log(JSON.stringify([whileKept, await isLow()]))`
  const flags = ['--max-old-space-size=120', '--max-semi-space-size=1', '--input-type=module']
  t.equal(execFileSync(process.execPath, [...flags, '-e', program], { encoding: 'utf8', env: {} }), '[true,false]\n')
})
