// Files and command lines for the tests of `holdfast file`.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

export const token7 = { HOLDFAST_TOKEN: '7' }

export function fileWith(t: Test, content: string | Buffer): string {
  const path = join(temporaryDirectory(t), 'file')
  writeFileSync(path, content)
  return path
}

export function updateWith(path: string, script: string): string[] {
  return ['file', 'update', path, '--', 'sh', '-c', script]
}
