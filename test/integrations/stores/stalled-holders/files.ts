// The adapters of the file guard, as a library and as `holdfast file update`, for a local disk and for NFS.
import { AsyncLocalStorage } from 'node:async_hooks'
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { guardedRead, guardedReplace, isGuardError } from '../../../../src/guard/index.ts'
import { fromRoot } from '../../../support/checkout.ts'
import { exitOf, program } from '../../../support/processes/command-line.ts'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import type { Adapter, Increment, Outcome, Role } from './adapter.ts'
import { interceptFileOperations } from '../../../modules/guard/file-steps.ts'
import type { FileOperation, Pause } from '../../../modules/guard/file-steps.ts'

export interface FileSetup {
  readonly name: string
  /** One directory, as each holder sees it, and on the disk that stores it. */
  readonly directories: Readonly<Record<Role | 'disk', string>>
  /** The operations that count as steps. The number of histories is the product of both holders' steps. */
  readonly steps: Readonly<Record<Role, readonly FileOperation[]>>
}

type Incrementer = (path: string, increment: Increment, pause: Pause) => Promise<Outcome>

const pauses = new AsyncLocalStorage<Pause>()
interceptFileOperations((operation, path) => pauses.getStore()?.(operation, path))

/** Runs `work`, and awaits `pause` before each of its file operations. */
export function withPauses<Result>(pause: Pause, work: () => Promise<Result>): Promise<Result> {
  return pauses.run(pause, work)
}

export function libraryAdapter(setup: FileSetup): Adapter {
  return fileAdapter(
    { ...setup, name: `guardedRead and guardedReplace ${setup.name}` },
    (path, { token, amount }, pause) =>
      withPauses(pause, async () => {
        try {
          const before = await guardedRead({ path, token })
          await guardedReplace({ path, token }, String(Number(before ?? 0) + amount))
          return 'acknowledged'
        } catch (error) {
          if (isGuardError(error) && error.code === 'token_stale') return 'stale'
          throw error
        }
      }),
  )
}

export function commandAdapter(setup: FileSetup): Adapter {
  const preload = pathToFileURL(fromRoot('test/integrations/stores/stalled-holders/file-steps-preload.ts')).href
  return fileAdapter(
    { ...setup, name: `holdfast file update ${setup.name}` },
    async (path, { token, amount }, pause) => {
      const script = `count=$(cat) && echo $((\${count:-0} + ${amount}))`
      const args = [
        '--import',
        preload,
        program,
        'file',
        'update',
        '--token',
        `${token}`,
        path,
        '--',
        'sh',
        '-c',
        script,
      ]
      const child = spawnForTest(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe', 'ipc'] })
      let errors = ''
      child.stderr?.on('data', (text: Buffer) => (errors += text.toString()))
      child.on(
        'message',
        (operation: FileOperation) => void Promise.resolve(pause(operation)).then(() => child.send('go')),
      )
      const { code } = await exitOf(child)
      if (code === 0) return 'acknowledged'
      if (code === 114) return 'stale'
      throw new Error(`exit code ${code}: ${errors}`)
    },
  )
}

function fileAdapter({ name, directories, steps }: FileSetup, incrementer: Incrementer): Adapter {
  const increment = async (role: Role, request: Increment): Promise<Outcome> => {
    const path = join(directories[role], request.resource)
    // An open file makes an NFS client rename in two requests, and keeps its cached name alive.
    const reader = existsSync(path) ? openSync(path, 'r') : null
    try {
      // The successor always takes one step, so it needs this one to stall at its first operation.
      await request.step()
      return await incrementer(path, request, (operation) =>
        steps[role].includes(operation) ? request.step() : undefined,
      )
    } finally {
      if (reader !== null) closeSync(reader)
    }
  }
  return {
    name,
    blocksForMs: 0,
    openHolder: async (_, role) => ({ increment: (request) => increment(role, request) }),
    // This reads without the guard, so it also checks that the latest version has been published.
    readCounter: async (resource) => Number(readFileSync(join(directories.disk, resource), 'utf8')),
  }
}
