// Spawns the command of a job in a way that reveals every signal that can end it.
//
// Node.js has no names for real-time signals, and reports a process that one has killed with the exit code 0. That would
// complete an unfinished run. The true status is in /proc, but only until the event loop that spawned the process reaps
// it. A thread therefore spawns the command, and blocks its event loop until the main thread has read the status. The
// command is still a child of this process, so signals and the terminal reach it as usual.
import { once } from 'node:events'
import { MessageChannel, receiveMessageOnPort, Worker } from 'node:worker_threads'
import type { MessagePort } from 'node:worker_threads'
import { ProcFs } from './procfs.ts'
import { exitOf, spawnDirectly } from './spawner.ts'
import type { Exit, Spawned, Spawner, SpawnRequest } from './spawner.ts'

/** The values of the word through which the two threads wait for each other. */
const Step = { spawning: 0, spawned: 1, reaping: 2 } as const

/** With the thread, the process reserves 2.3 GiB of address space instead of 1.4. V8 aborts it if that fails. */
const addressSpaceMinBytes = 4 * 2 ** 30

/** It is text, so that it also runs after the installed files have been replaced. */
const program = `
  const { spawn } = require('node:child_process')
  const { parentPort, workerData: { port, step } } = require('node:worker_threads')
  function respond(response) {
    port.postMessage(response)
    Atomics.store(step, 0, ${Step.spawned})
    Atomics.notify(step, 0)
  }
  const fail = ({ message, code }) => respond({ error: { message, code } })
  port.once('message', ({ name, args, options }) => {
    try {
      const child = spawn(name, args, options)
      if (child.pid === undefined) return child.once('error', fail)
      child.once('exit', (code, signal) => port.postMessage({ code, signal }))
      respond({ pid: child.pid })
      Atomics.wait(step, 0, ${Step.spawned})
    } catch (error) {
      fail(error)
    }
  })
  parentPort.postMessage('ready')
`

type SpawnResponse = { readonly pid: number } | { readonly error: { readonly message: string; readonly code: unknown } }

interface ExitMessage {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
}

/** Starts one process. Dispose of it afterward, in case it was not used. */
export interface PreparedSpawner extends Disposable {
  readonly spawn: Spawner
}

const withoutThread: PreparedSpawner = { spawn: spawnDirectly, [Symbol.dispose]: () => {} }

/**
 * The job must also run where a thread cannot: Node.js starts none once the working directory has been removed, as it is
 * by a later deployment. Without /proc, the thread would reveal nothing.
 */
export async function startSpawnThread(): Promise<PreparedSpawner> {
  const processes = ProcFs.ofThisSystem()
  if (processes === null || processes.addressSpaceLimitOf(process.pid) < addressSpaceMinBytes) return withoutThread
  return await startThread(processes).catch(() => withoutThread)
}

async function startThread(processes: ProcFs): Promise<SpawnThread> {
  const { port1: port, port2: threadPort } = new MessageChannel()
  const step = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  const worker = new Worker(program, {
    eval: true,
    workerData: { port: threadPort, step },
    transferList: [threadPort],
    execArgv: [],
    env: {},
    // Otherwise Node.js opens this process's stdout for the thread, which makes a pipe non-blocking for the command too.
    stdout: true,
    stderr: true,
  })
  await once(worker, 'message')
  worker.unref()
  return new SpawnThread(processes, port, step)
}

class SpawnThread implements PreparedSpawner {
  readonly #processes: ProcFs
  readonly #port: MessagePort
  readonly #step: Int32Array

  constructor(processes: ProcFs, port: MessagePort, step: Int32Array) {
    this.#processes = processes
    this.#port = port
    this.#step = step
  }

  readonly spawn = (request: SpawnRequest): Spawned => {
    this.#port.postMessage(request)
    Atomics.wait(this.#step, 0, Step.spawning)
    const response: SpawnResponse = receiveMessageOnPort(this.#port)?.message
    if ('error' in response) {
      const { message, code } = response.error
      return { pid: null, error: Promise.resolve(Object.assign(new Error(message), { code })) }
    }
    return { pid: response.pid, onExit: (listener) => this.#watch(response.pid, listener) }
  };

  /** An unused thread ends with its port. */
  [Symbol.dispose](): void {
    if (Atomics.load(this.#step, 0) === Step.spawning) this.#port.close()
  }

  #watch(pid: number, listener: (exit: Exit) => void): void {
    let signal: number | null = null
    const reapIfDead = (): void => {
      const found = this.#processes.read(pid)
      // If /proc hides the process, only the thread can notice its exit.
      if (found?.isDead === false) return
      signal = found?.fatalSignal ?? null
      process.off('SIGCHLD', reapIfDead)
      Atomics.store(this.#step, 0, Step.reaping)
      Atomics.notify(this.#step, 0)
    }
    this.#port.once('message', (reported: ExitMessage) => {
      listener(signal === null ? exitOf(reported.code, reported.signal) : { code: null, signal })
    })
    process.on('SIGCHLD', reapIfDead)
    reapIfDead()
  }
}
