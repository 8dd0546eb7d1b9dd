// Reads the release version from package.json. It is reported by `--version`, in /v1/cluster and to peers.
import { readFileSync } from 'node:fs'
import { packageFile } from './package-files.ts'

export const ownRelease = readRelease()

function readRelease(): string {
  const { version }: { readonly version: string } = JSON.parse(readFileSync(packageFile('package.json'), 'utf8'))
  return version
}
