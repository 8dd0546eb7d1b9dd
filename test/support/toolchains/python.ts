// Runs Python programs that use the client in clients/python, and inspects the cluster for them.
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Test } from 'tap'
import { root } from '../checkout.ts'
import { spawnForTest } from '../processes/end-with-test.ts'
import { call, lockUrl, tokenIn } from '../processes/http-client.ts'
import { until } from '../processes/process-cluster.ts'

export const packageDirectory = join(root, 'clients/python')

/** The interpreter that the `python` suite installs, with clients/python/tests/requirements.txt. */
export const interpreter = join(root, 'node_modules/.cache/holdfast-python/venv/bin/python')

/** Makes a Python process import the client from its source. */
export const pythonEnvironment = {
  PYTHONPATH: join(packageDirectory, 'src'),
  // An inherited value would make every program compile the client again.
  PYTHONDONTWRITEBYTECODE: '',
  PYTHONUNBUFFERED: '1',
}

const preamble = `
import asyncio, contextlib, itertools, os, signal, sys, threading, time
import holdfast
signal.signal(signal.SIGINT, signal.default_int_handler)

@contextlib.contextmanager
def report():
    try:
        yield
        print("ok")
    except BaseException as error:
        facts = [getattr(error, name, None) for name in ("code", "ended_by")]
        print(type(error).__name__, *filter(None, facts))
        print(error, file=sys.stderr)

class Clock:
    def __init__(self): self.state = (time.monotonic(),) * 2
    def read(self, _=None):
        value, runs_from = self.state
        return value + max(0, time.monotonic() - runs_from)
    def start(self): self.state = self.read(), time.monotonic()
    # It starts again after a minute, so that a defect ends in a timeout of the client instead of a hang.
    def stop(self): self.state = self.read(), time.monotonic() + 60
    def advance(self, seconds): self.state = self.state[0] + seconds, self.state[1]
clock = Clock()
time.clock_gettime = clock.read

def on_connect(action):
    numbers = itertools.count()
    sys.addaudithook(lambda event, args: event == "socket.connect" and action(next(numbers), args[1][1]))
`

export interface ProgramOptions {
  readonly env?: Readonly<Record<string, string>>
  readonly python?: string
  /** Code that runs before any import, such as a monkey patch. */
  readonly setup?: string
}

/**
 * Starts a program. It can use these helpers:
 *
 * - `with report():` prints `ok`, or the class, code and cause of the block's exception.
 * - `clock.stop()`, `clock.advance(seconds)` and `clock.start()` control the clock of the client. While it is stopped, no
 *   call times out and no renewal is due, however slow the machine is. It does not affect asyncio's timers or the node.
 * - `on_connect(action)` calls `action(number, port)` before each connection is opened. The first number is 0.
 */
export function startPython(t: Test, program: string, { env, python = interpreter, setup = '' }: ProgramOptions) {
  const child = spawnForTest(python, ['-W', 'error::ResourceWarning', '-c', `${setup}${preamble}\n${program}`], {
    env: { ...process.env, ...pythonEnvironment, ...env },
  })
  t.teardown(() => void child.kill('SIGKILL'))
  let log = ''
  child.stderr.on('data', (chunk: Buffer) => (log += chunk.toString()))
  const closed = once(child, 'close')
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  return {
    child,
    log: () => log,
    logged: (pattern: RegExp) => until(`the program logs ${pattern}`, async () => pattern.test(log)),
    /** Lets the program continue after its `input()`. */
    resume: (text = '') => void child.stdin.write(`${text}\n`),
    async line(): Promise<string> {
      const { value, done } = await lines.next()
      if (done !== true) return value
      await closed
      throw new Error(`the program ended early:\n${log}`)
    },
    /** Returns the remaining lines. Rejects unless the program exits with 0 and without an ignored exception. */
    async rest(): Promise<string[]> {
      const rest: string[] = []
      for await (const line of lines) rest.push(line)
      const [code] = await closed
      if (code !== 0 || /Exception (ignored|in)/.test(log))
        throw new Error(`the program exited with ${code}:\n${rest.join('\n')}\n${log}`)
      return rest
    },
  }
}

interface LockView {
  readonly holders: readonly { token: number; owner: string; heldMs: number; sequence: number; revoked?: true }[]
  readonly queue: readonly { owner: string; waitedMs: number; sequence: number }[]
}

interface RunView {
  readonly state: string
  readonly attempt: number
  readonly failures?: readonly { cause: string; counted: boolean }[]
}

/** The calls of another client, or of an operator, at one node. */
export function operatorAt(url: string) {
  const get = async <View>(path: string) => (await call(`${url}/v1/${path}`, { method: 'GET' })).body as View
  const inspect = (lock: string) => get<LockView>(`locks/${encodeURIComponent(lock)}`)
  const send = (verb: string, lock: string, body: object = {}) => call(lockUrl(url, lock, verb), { body })
  return {
    inspect,
    send,
    acquire: async (lock: string) => tokenIn(await send('acquire', lock, { ttlMs: 600_000 })),
    runs: async (job: string) => (await get<{ runs: readonly RunView[] }>(`jobs/${job}`)).runs,
    queued: (lock: string, count = 1) =>
      until(`${count} requests wait for ${lock}`, async () => (await inspect(lock)).queue.length === count),
  }
}

export const free = { holders: { length: 0 }, queue: { length: 0 } }

/** Makes the client start at the first endpoint instead of a random one. */
export const inOrder = 'import random; random.choice = lambda endpoints: endpoints[0]\n'
