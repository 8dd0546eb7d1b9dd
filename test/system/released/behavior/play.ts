// Runs a scenario on the nodes and the CLI of one build, and returns the result of each step. The README of the release
// tests describes the format of a scenario.
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { firstCounters } from '../../../../src/node/membership/first-counters.ts'
import { BootstrapFile } from '../../../../src/storage/bootstrap-store.ts'
import { root } from '../../../support/checkout.ts'
import { RunningProcess } from '../../../support/processes/command-line.ts'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import { ClusterNode, freePortRange, ProcessCluster, until } from '../../../support/processes/process-cluster.ts'
import { fileOf, pythonPathOf, startScript } from '../../../support/releases/builds.ts'
import type { Build } from '../../../support/releases/builds.ts'
import { isSuccess } from './recordings.ts'
import type { Recording, Result } from './recordings.ts'

const countersPerScenarioMax = 10_000

export async function play(t: Test, build: Build, steps: readonly string[]): Promise<Recording> {
  const player = new Player(t, build, await ProcessCluster.prepare(t, 3), 1 + (await freePortRange(3)))
  for (const step of steps)
    await player.play(step).catch((cause: unknown) => {
      throw new Error(`${build.version} cannot run the step "${step}": ${String(cause)}`, { cause })
    })
  await player.killNodes()
  return player.results
}

class Player {
  readonly results = new Map<string, Result>()
  readonly #t: Test
  readonly #build: Build
  readonly #layout: ProcessCluster
  readonly #nodes = new Map<string, ClusterNode>()
  readonly #variables = new Map<string, string>()
  readonly #commonFlags: string[] = []
  #latest: Result | null = null
  /** How far above 1 the cluster's tokens and session IDs started. Steps and results count them from 1. */
  #counterOffset = 0

  constructor(t: Test, build: Build, layout: ProcessCluster, freePort: number) {
    this.#t = t
    this.#build = build
    this.#layout = layout
    this.#variables.set('dir', layout.directory).set('freePort', String(freePort))
    for (const { id, url, place } of layout.nodes) {
      this.#nodes.set(
        id,
        new ClusterNode(place, layout.members, layout.directory, { program: fileOf(build, 'main.js') }),
      )
      this.#variables
        .set(`${id}Url`, url)
        .set(`${id}Port`, `${place.httpPort}`)
        .set(`${id}Peer`, `127.0.0.1:${place.peerPort}`)
    }
    t.teardown(() => this.killNodes())
  }

  async killNodes(): Promise<void> {
    await Promise.all([...this.#nodes.values()].map((node) => node.kill()))
  }

  async play(step: string): Promise<void> {
    const [line = '', ...program] = step.split('\n')
    const words = this.#wordsOf(line)
    const [verb, subject = '', ...rest] = words
    if (verb === 'start') return this.#start(subject, [...this.#commonFlags, ...rest])
    if (verb === 'flags') return void this.#commonFlags.push(subject, ...rest)
    if (verb === 'kill') return this.#node(subject).kill()
    if (verb === 'wipe') return rmSync(this.#node(subject).directory, { recursive: true })
    if (verb === 'background') return this.#startCommand(rest)
    if (verb === 'let') return this.#define(subject, rest)
    if (verb === 'until') return this.#poll(words.slice(1))
    if (verb === 'python') return this.#store(line, await this.#runPython(program))
    if (verb === 'as') return this.#store(line, await this.#execute(rest, subject))
    if (/^[A-Z]+ /.test(line) && this.#variables.has('guest'))
      for (const caller of ['anonymous', 'guest']) await this.play(`as ${caller} ${line}`)
    this.#store(line, await this.#execute(words, 'admin'))
  }

  #wordsOf(line: string): readonly string[] {
    const step = line.replace(/ +# .*/, '').replaceAll(/\bs-(\d+)/g, (_, id) => `s-${Number(id) + this.#counterOffset}`)
    const text = step.replaceAll(/\$(\w+)/g, (_, name: string) => {
      const value = this.#variables.get(name)
      if (value === undefined) throw new Error(`$${name} is not defined`)
      return value
    })
    return text.split(/ +/)
  }

  #store(step: string, result: Result): void {
    if (this.results.has(step)) throw new Error('the step is repeated; add a comment that says what is different')
    this.#latest = result
    const text = JSON.stringify(result).replaceAll(this.#layout.directory, '$dir')
    this.results.set(step, JSON.parse(this.#countFromOne(text)))
  }

  #countFromOne(text: string): string {
    return text.replaceAll(/(?<!\d)\d{16}(?!\d)/g, (digits) => {
      const counted = Number(digits) - this.#counterOffset
      return counted > 0 && counted <= countersPerScenarioMax ? String(counted) : digits
    })
  }

  #node(id: string): ClusterNode {
    const node = this.#nodes.get(id)
    if (node === undefined) throw new Error(`there is no node ${id}`)
    return node
  }

  async #start(id: string, flags: readonly string[]): Promise<void> {
    const node = this.#node(id)
    await node.kill()
    node.start({
      members: `n1=${this.#variables.get('n1Peer')}`,
      ...Object.fromEntries(flags.map((flag) => flag.slice('--'.length).split('='))),
    })
    const exited = node.exited().then((code) => Promise.reject(new Error(`${id} exited with ${code}:\n${node.log}`)))
    await Promise.race([exited, this.#poll(['GET', `${node.url}/healthz`])])
    if (id !== 'n1') return
    const file = new BootstrapFile(join(node.directory, 'founding'))
    const record = await until('n1 has stored its bootstrap record', async () => file.read())
    if (record.restored === null) this.#counterOffset = firstCounters(record).token - 1
  }

  /** `let NAME = FIELD` reads a field of the latest output, and `let NAME = NODE PATTERN` a match in a node's log. */
  async #define(name: string, [, source = '', pattern]: readonly string[]): Promise<void> {
    const value: unknown =
      pattern === undefined
        ? source.split('.').reduce((parent, key) => Object(parent)[key], this.#latest?.output)
        : await until(
            `${source} logs ${pattern}`,
            async () => new RegExp(pattern).exec(this.#node(source).log)?.[1] ?? null,
          )
    if (typeof value !== 'string' && typeof value !== 'number')
      throw new Error(`${source} is missing in ${JSON.stringify(this.#latest)}`)
    this.#variables.set(name, String(value))
  }

  /** Repeats `STEP` until it succeeds, or `STEP ~ PATTERN` until its result matches. */
  async #startCommand(words: readonly string[]): Promise<void> {
    const [args = '', text = ''] = words.join(' ').split(' ~ ')
    const program = fileOf(this.#build, 'cli/main.js')
    const { child, output, exit } = startScript([program, ...args.split(' ')], {}, this.#layout.directory)
    this.#t.teardown(async () => {
      child.kill('SIGTERM')
      await exit
    })
    await until(`the command prints ${text}`, async () => output.out.includes(text), 100)
  }

  async #poll(words: readonly string[]): Promise<void> {
    const [step = '', pattern] = words.join(' ').split(' ~ ')
    const attempt = async (): Promise<Result> => {
      const result = await this.#execute(step.split(' '), 'admin')
      const text = JSON.stringify(result)
      if (pattern === undefined ? isSuccess(result) : new RegExp(pattern).test(text)) return result
      throw new Error(text)
    }
    await until(words.join(' '), attempt, 100)
  }

  #execute([verb = '', ...rest]: readonly string[], caller: string): Promise<Result> {
    const key = this.#variables.get(caller)
    if (verb === 'holdfast') return this.#runCommand(rest, { key, isInterrupted: false })
    if (verb === 'interrupt') return this.#runCommand(rest.slice(1), { key, isInterrupted: true })
    const [path = '', ...body] = rest
    return request(new URL(path, this.#node('n1').url), { method: verb, key, body: body.join(' ') })
  }

  /** The program runs after prelude.py, with the build's CLI and Python client. */
  async #runPython(lines: readonly string[]): Promise<Result> {
    const prelude = readFileSync(join(root, 'test/system/released/behavior/prelude.py'), 'utf8')
    const source = [prelude, 'def main():', ...lines, 'print(json.dumps(main()))'].join('\n')
    const cwd = this.#layout.directory
    const env = {
      PATH: process.env['PATH'],
      HOLDFAST_ENDPOINTS: this.#node('n1').url,
      PYTHONPATH: pythonPathOf(this.#build, cwd),
    }
    const cli = [process.execPath, fileOf(this.#build, 'cli/main.js')]
    const child = spawnForTest('python3', ['-c', source, ...cli], { cwd, env })
    this.#t.teardown(() => child.kill('SIGKILL'))
    const { code, out, err } = await new RunningProcess(child).ended
    if (code !== 0) throw new Error(err)
    return { code, output: JSON.parse(out) }
  }

  async #runCommand(
    args: readonly string[],
    { key, isInterrupted }: { readonly key: string | undefined; readonly isInterrupted: boolean },
  ): Promise<Result> {
    const variables = { HOLDFAST_ENDPOINTS: this.#node('n1').url, ...(key && { HOLDFAST_KEY: key }) }
    const { child, exit } = startScript(
      [fileOf(this.#build, 'cli/main.js'), ...args],
      variables,
      this.#layout.directory,
    )
    this.#t.teardown(() => child.kill('SIGKILL'))
    if (isInterrupted) child.stdout.once('data', () => child.kill('SIGKILL'))
    const { code, out, err } = await exit
    const errors = err.split('\n').map((line) => Object(parseJson(line)).error)
    return {
      code: code ?? String(child.signalCode),
      output: parseJson(out.split('\n')[0]),
      error: errors.find((error) => error !== undefined),
    }
  }
}

async function request(
  url: URL,
  { method, key, body }: { readonly method: string; readonly key: string | undefined; readonly body: string },
): Promise<Result> {
  const headers = {
    connection: 'close',
    ...(key && { authorization: `Bearer ${key}` }),
    ...(body && { 'content-type': 'application/json' }),
  }
  const response = await fetch(url, { method, headers, ...(body && { body }) })
  const contentType = response.headers.get('content-type')?.split(';')[0]
  const text = contentType === 'text/event-stream' ? await firstEvent(response) : await response.text()
  return { code: response.status, contentType, output: parseJson(text) }
}

async function firstEvent({ body }: Response): Promise<string | undefined> {
  let text = ''
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += chunk
    const [, data] = /^data: ?(.*)\n/m.exec(text) ?? []
    if (data !== undefined) return data
  }
  return undefined
}

/** Returns undefined for anything but JSON, because text for people may change. */
function parseJson(text = ''): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
