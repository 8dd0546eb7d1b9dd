// Logs with known contents, and the tools to damage their files.
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { LogStore } from '../../../src/storage/log-store.ts'
import { someEntry, someHardState, someMeta, write } from './builders.ts'

/** Writes one entry at a time, each with 1,500 bytes of payload. A term has ten entries. */
export async function fillLog(store: LogStore, { from, to }: { from: number; to: number }): Promise<void> {
  for (let index = from; index <= to; index++) {
    const term = Math.ceil(index / 10)
    await write(store, {
      meta: index === 1 ? someMeta : null,
      hardState: someHardState(term, 'n1'),
      entries: [someEntry({ index, term, payload: `${index}`.padEnd(1500, 'payload ') })],
    })
  }
}

/** Copies a directory to a sibling. A copy of an open log equals its state after a crash, as every write was synced. */
export function copyOf(directory: string, name: string): string {
  const copy = `${directory}-${name}`
  rmSync(copy, { recursive: true, force: true })
  // Reading LevelDB's LOCK file would release the lock that this process holds on it.
  cpSync(directory, copy, { recursive: true, filter: (source) => basename(source) !== 'LOCK' })
  return copy
}

export function flip(path: string, offset: number, bit: number): void {
  overwrite(path, (bytes) => bytes.writeUInt8(bytes.readUInt8(offset) ^ (1 << bit), offset))
}

export function overwrite(path: string, change: (bytes: Buffer) => void): void {
  const bytes = readFileSync(path)
  change(bytes)
  writeFileSync(path, bytes)
}

/** The highest-numbered file with this extension. */
export function newest(directory: string, ending: string): string {
  const name = readdirSync(directory)
    .filter((name) => name.endsWith(ending))
    .sort()
    .at(-1)
  if (name === undefined) throw new Error(`no file ${ending} in ${directory}`)
  return join(directory, name)
}
