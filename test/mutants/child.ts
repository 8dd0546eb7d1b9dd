// A child process whose output is read line by line. It can be stopped, because a mutant may loop for ever.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'

export interface ChildOptions {
  readonly cwd: string
  /** The process is killed if it prints nothing for that long. */
  readonly silenceMs: number
  /** Returns true when enough is known; then the process is killed. */
  readonly take: (line: string) => boolean
}

export type ChildEnd =
  | { readonly kind: 'ended'; readonly status: string }
  | { readonly kind: 'enough' }
  | { readonly kind: 'silent' }

/** Runs a Node.js script. */
export function runChild(args: readonly string[], { cwd, silenceMs, take }: ChildOptions): Promise<ChildEnd> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, args, { cwd, env: childEnvironment(), stdio: ['ignore', 'pipe', 'ignore'] })
    let end: ChildEnd | null = null
    const orphan = (): void => void child.kill('SIGKILL')
    process.once('exit', orphan)
    const stop = (why: ChildEnd): void => {
      end ??= why
      child.kill('SIGKILL')
    }
    let timer = setTimeout(() => stop({ kind: 'silent' }), silenceMs)
    const lines = createInterface({ input: child.stdout })
    lines.on('line', (line) => {
      clearTimeout(timer)
      if (end !== null) return
      timer = setTimeout(() => stop({ kind: 'silent' }), silenceMs)
      if (take(line)) stop({ kind: 'enough' })
    })
    child.on('error', reject)
    child.on('close', (code, signal) => {
      clearTimeout(timer)
      process.off('exit', orphan)
      // Somebody else killed it, for example to free memory. That says nothing about the mutant.
      if (end === null && signal === 'SIGKILL') reject(new Error(`${args.join(' ')} was killed from outside`))
      else resolve(end ?? { kind: 'ended', status: `${code ?? signal}` })
    })
  })
}

/** Without a time limit: a test only times out by printing nothing. */
function childEnvironment(): NodeJS.ProcessEnv {
  return { ...process.env, TAP_TIMEOUT: '0' }
}
