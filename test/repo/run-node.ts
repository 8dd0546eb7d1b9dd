// Runs Node.js in the root of the repository, without the variables of the test runner.
import { spawnSync } from 'node:child_process'
import { root } from '../support/checkout.ts'

export function node(...args: string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: root,
    encoding: 'utf8',
    env: { PATH: process.env['PATH'] },
  })
  return { status, stdout, stderr }
}

export const npmTest = (...args: string[]) => node('scripts/test/main.mjs', ...args)
