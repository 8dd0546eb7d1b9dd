// Runs a child process and reads its output line by line, with an idle timeout because a mutant may loop forever.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'

export interface ChildOptions {
  readonly cwd: string
  /** The process is killed if it prints nothing for that long. */
  readonly silenceMs: number
  /** Called for each output line. Returning true kills the process. */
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
      // An external kill, such as by the OOM killer, says nothing about the mutant.
      if (end === null && signal === 'SIGKILL') reject(new Error(`${args.join(' ')} was killed from outside`))
      else resolve(end ?? { kind: 'ended', status: `${code ?? signal}` })
    })
  })
}

/** Disables tap's timeout, so that only the idle timeout applies. */
function childEnvironment(): NodeJS.ProcessEnv {
  return { ...process.env, TAP_TIMEOUT: '0' }
}
