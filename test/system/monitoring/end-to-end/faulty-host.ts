// Preloaded into a node, to make its disk slow or its machine short of memory. It reads the faults from the JSON file that
// the variable FAULTS_FILE names.
import { readFileSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { Level } from 'level'

export interface HostFaults {
  /** The time that each write takes. A write in progress follows a change. */
  readonly writeMs?: number
  readonly freeMemoryBytes?: number
}

const readFaults = (): HostFaults => JSON.parse(readFileSync(process.env['FAULTS_FILE'] ?? '', 'utf8'))
let faults = readFaults()
setInterval(() => (faults = readFaults()), 500).unref()

const { freemem } = os
os.freemem = () => faults.freeMemoryBytes ?? freemem()
syncBuiltinESMExports()

async function waitForDisk(): Promise<void> {
  const startedAtMs = performance.now()
  while (performance.now() - startedAtMs < (faults.writeMs ?? 0)) await sleep(100)
}

const createBatch: (this: Level) => ReturnType<Level['batch']> = Reflect.get(Level.prototype, 'batch')
Object.assign(Level.prototype, {
  batch(this: Level, ...operations: []) {
    const batch = createBatch.apply(this, operations)
    if (operations.length > 0) return batch
    const write = batch.write.bind(batch)
    return Object.assign(batch, {
      async write(options: { sync?: boolean }) {
        await waitForDisk()
        return write(options)
      },
    })
  },
})

// The journal is written through a FileHandle, a class that Node.js does not export.
const handle = await open(process.execPath)
const filePrototype: FileHandle = Object.getPrototypeOf(handle)
await handle.close()
const writeFile = Reflect.get(filePrototype, 'write')
Object.assign(filePrototype, {
  async write(this: FileHandle, ...args: unknown[]) {
    await waitForDisk()
    return Reflect.apply(writeFile, this, args)
  },
})
