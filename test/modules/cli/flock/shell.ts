// Runs a shell script in which `lock NAME COMMAND...` stands for either flock(1) or `holdfast run`, with a real
// pseudo-terminal or without one. The script has its own session, so signals to its group reach nothing else.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Test } from 'tap'
import { sendSignal } from '../../../../src/cli/supervise/process-tree.ts'
import { ProcFs } from '../../../../src/cli/supervise/procfs.ts'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { spawnOnTerminal } from '../../../support/processes/terminal.ts'
import { pidIn, program, RunningProcess, waitersOf } from '../../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'

export interface Setting {
  readonly tool: 'flock' | 'run'
  readonly shell: 'bash' | 'dash' | 'zsh'
  readonly hasTerminal: boolean
  readonly url: string
}

/** Programs that the scripts can use. Each gives up when the test has removed its directory. */
const programs = {
  await: `#!/usr/bin/perl\nuntil (-e $ARGV[0]) { -e 'main' or exit 1; select(undef, undef, undef, 0.05) }`,
  // Prints every signal, and exits when the file `finish` exists. A shell would merge signals that arrive close together.
  signals: `#!/usr/bin/perl
    $| = 1;
    $SIG{$_} = sub { print "got $_[0]\\n" } for qw(INT TERM HUP WINCH);
    open(my $ready, '>', 'ready'); print $ready "$$\\n"; close $ready;
    select(undef, undef, undef, 0.02) while -e 'main' && !-e 'finish';`,
}

/** A script that ends because its directory is being removed must not create another file in it. */
const saveStatus = 'code=$?; if [ -e main ]; then echo $code >status; fi'

export class Script {
  readonly process: RunningProcess
  readonly type: (keys: string) => void
  readonly #setting: Setting
  readonly #directory: string

  constructor(t: Test, setting: Setting, text: string) {
    const { tool, shell, hasTerminal, url } = setting
    this.#setting = setting
    const cwd = (this.#directory = temporaryDirectory(t))
    const run = `'${process.execPath}' '${program}' run --wait forever $FLAGS "${this.lockName('$name')}" --`
    const lock = `#!/bin/sh\nname=$1; shift; echo $$ >$name.pid; exec ${tool === 'run' ? run : 'flock $name.lock'} "$@"`
    for (const [name, content] of Object.entries({ ...programs, lock, main: text }))
      writeFileSync(join(cwd, name), `${content}\n`, { mode: 0o755 })
    // Like a login shell, this one survives the script. `cat` ends when every process has closed the script's output.
    const login = `echo $$ >login.pid; trap : INT HUP; { trap : INT HUP; ${shell} main; ${saveStatus}; } | { trap '' INT HUP; cat >out; }`
    const env = { PATH: `${cwd}:${process.env['PATH']}`, HOME: cwd, HOLDFAST_ENDPOINTS: url }
    const child = hasTerminal
      ? spawnOnTerminal(['sh', '-c', login], { cwd, env, detached: true })
      : spawnForTest('sh', ['-c', login], { cwd, env, detached: true })
    t.teardown(() => child.kill('SIGKILL'))
    this.process = new RunningProcess(child)
    this.type = (keys) => void child.stdin.write(keys)
  }

  get tool(): Setting['tool'] {
    return this.#setting.tool
  }

  lockName(name: string): string {
    return `${basename(this.#directory)}-${name}`
  }

  create(file: string): void {
    writeFileSync(join(this.#directory, file), '')
  }

  pidIn(file: string): Promise<number> {
    return pidIn(join(this.#directory, file))
  }

  /** Waits until the command has created the file `ready`, and `lock` has finished starting it. */
  async ready(name = 'a'): Promise<void> {
    await until('the command is ready', async () => existsSync(join(this.#directory, 'ready')))
    const parent = await this.pidIn(`${name}.pid`)
    const processes = new ProcFs('/proc')
    // At a terminal, `run` has three children: its watchdog, the command and its signal probe.
    if (this.#setting.tool === 'run' && this.#setting.hasTerminal)
      await until(
        'run has a probe',
        async () => processes.ids().filter((pid) => processes.read(pid)?.parent === parent).length >= 3,
      )
  }

  /** Waits until a second `lock a` waits for the first. */
  async queued(): Promise<void> {
    const { tool, url } = this.#setting
    await until('a process waits for the lock', async () =>
      tool === 'run'
        ? (await waitersOf(url, this.lockName('a'))) === 1
        : new RegExp(`-> FLOCK .* ${await this.pidIn('a.pid')} `).test(readFileSync('/proc/locks', 'utf8')),
    )
  }

  async printed(text: string): Promise<void> {
    await until(`the script prints ${text}`, async () => this.#read('out').includes(text))
  }

  async ended(): Promise<void> {
    await until('the script has ended', async () => this.#read('status') !== '')
  }

  /** Presses Ctrl-C, or signals the process group as a CI runner does. */
  interrupt(): void {
    if (this.#setting.hasTerminal) this.type('\u0003')
    else sendSignal(-this.process.pid, 'SIGINT')
  }

  /** Returns the lines on the script's stdout and its exit status, as in `one, two, exit 0`. */
  async outcome(): Promise<string> {
    await this.ended()
    await this.process.ended
    return `${this.#read('out')}exit ${this.#read('status')}`.trim().replaceAll('\n', ', ')
  }

  #read(file: string): string {
    return readFileSync(join(this.#directory, file), 'latin1')
  }
}
