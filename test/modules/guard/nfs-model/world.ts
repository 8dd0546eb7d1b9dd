// One guarded file on the model's server, its machines, and the history of the calls that processes have made.
import { isGuardError, staleToken } from '../../../../src/guard/errors.ts'
import { readWhole, writeFenced } from '../../../../src/guard/fenced-file.ts'
import type { LocatedFile } from '../../../../src/guard/fenced-file.ts'
import { recordToken, replace } from '../../../../src/guard/fence-directory.ts'
import type { WriteOutcome } from '../../../../src/guard/fence-directory.ts'
import { fencePath, guardedPath } from '../model-file-system.ts'
import { Client, noFaults } from './client.ts'
import type { ClientFaults } from './client.ts'
import { Scheduler } from './scheduler.ts'
import { Server } from './server.ts'

export type Machine = 'a' | 'b' | 'c' | 'server'

export interface Protocol {
  read(file: LocatedFile): Promise<string | null>
  write(file: LocatedFile, content: string): Promise<void>
}

export const currentProtocol: Protocol = {
  read: async (file) => (await readWhole(file))?.toString() ?? null,
  write: writeFenced,
}

/** Release 1.0.0 used the protocol of local disks everywhere. */
export const localProtocol: Protocol = {
  async read(file) {
    throwIfStale(await recordToken(file), file)
    const opened = await file.fileSystem.open(file.path)
    return (await opened?.readFile())?.toString() ?? null
  },
  async write(file, content) {
    const access = (await file.fileSystem.stat(file.path))?.permissions ?? null
    throwIfStale(await replace({ content, access, ...file }, file.path), file)
  },
}

function throwIfStale(outcome: WriteOutcome, { name, token }: LocatedFile): void {
  if (outcome.kind === 'stale') throw staleToken({ resource: name, token, highest: outcome.highest })
}

export interface Task {
  /** An update is a read and, if that succeeds, a write. */
  readonly kind: 'read' | 'write' | 'update'
  readonly machine: Machine
  readonly token: number
}

export interface Operation {
  readonly kind: 'read' | 'write'
  readonly machine: Machine
  readonly token: number
  readonly startedAt: number
  /** Infinity until the call returns. */
  endedAt: number
  /** The content that was read or is being written. Each write has its own. */
  content: string | null
  /** `running`, `ok`, or the code of the error. */
  result: string
}

export class World {
  readonly server = new Server()
  readonly scheduler: Scheduler
  readonly machines: Readonly<Record<Machine, Client>>
  readonly history: Operation[] = []
  readonly warnings: string[] = []
  readonly #protocol: Protocol
  #processes = 0

  constructor({ seed, faults, protocol }: { seed: number; faults: ClientFaults; protocol: Protocol }) {
    this.scheduler = new Scheduler(seed)
    this.#protocol = protocol
    const client = (own: ClientFaults): Client => new Client(this.server, this.scheduler, own)
    this.machines = { a: client(faults), b: client(faults), c: client(faults), server: client(noFaults) }
  }

  /** The content of the guarded file, as a reader without the guard sees it on the server. */
  get published(): string | null {
    return this.server.lookUp(guardedPath)?.content ?? null
  }

  /** Starts a process, which runs when the scheduler lets it, and returns its name. */
  start(task: Task): string {
    const process = `p${++this.#processes}`
    void this.#run(process, task)
    return process
  }

  /** Runs a task while all other processes are paused, and returns its last operation. */
  async runAlone(task: Task): Promise<Operation | undefined> {
    await this.scheduler.runUntil(this.start(task))
    return this.history.at(-1)
  }

  /** Runs at most `count` steps of a process. Returns false if it has ended before that. */
  async runSteps(process: string, count: number): Promise<boolean> {
    for (let n = 0; n < count; n++) if (!(await this.scheduler.runStep(process))) return false
    return true
  }

  /** Runs `rm PREFIX*` in the fence directory on the server. */
  removeEntries(prefix: string): void {
    for (const name of this.server.entries(fencePath).keys()) {
      if (name.startsWith(prefix)) this.server.remove(`${fencePath}/${name}`)
    }
  }

  async #run(process: string, { kind, machine, token }: Task): Promise<void> {
    const file: LocatedFile = {
      fileSystem: this.machines[machine].mount(process),
      fence: fencePath,
      path: guardedPath,
      name: guardedPath,
      token,
      usesNfs: machine !== 'server',
      warn: (message) => this.warnings.push(message),
    }
    await this.scheduler.stepOf(process)('start', () => null)
    if (kind !== 'write') {
      const result = await this.#record({ kind: 'read', machine, token, content: null }, () =>
        this.#protocol.read(file),
      )
      if (result !== 'ok' || kind === 'read') return
    }
    await this.#record({ kind: 'write', machine, token, content: process }, async () => {
      await this.#protocol.write(file, process)
      return process
    })
  }

  async #record(
    start: Pick<Operation, 'kind' | 'machine' | 'token' | 'content'>,
    call: () => Promise<string | null>,
  ): Promise<string> {
    const operation: Operation = { startedAt: this.scheduler.now, endedAt: Infinity, result: 'running', ...start }
    this.history.push(operation)
    try {
      operation.content = await call()
      operation.result = 'ok'
    } catch (error) {
      operation.result = isGuardError(error) ? error.code : String(error)
    }
    operation.endedAt = this.scheduler.now
    return operation.result
  }
}

/** Returns a world in which token 1 has written `p1`. */
export async function writtenWorld(faults: Partial<ClientFaults> = {}, protocol = currentProtocol): Promise<World> {
  const world = new World({ seed: 1, faults: { ...noFaults, caches: true, ...faults }, protocol })
  await world.runAlone({ kind: 'write', machine: 'a', token: 1 })
  return world
}
