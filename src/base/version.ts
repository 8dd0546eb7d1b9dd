// Reads the release version from package.json. It is reported by `--version`, in /v1/cluster and to peers.
import { readFileSync } from 'node:fs'

export const ownRelease = readRelease()

function readRelease(): string {
  // Tests also run the TypeScript source, which is one directory closer to the root than the compiled output.
  const root = import.meta.url.endsWith('.ts') ? '../..' : '../../..'
  const path = new URL(`${root}/package.json`, import.meta.url)
  const { version }: { readonly version: string } = JSON.parse(readFileSync(path, 'utf8'))
  return version
}
