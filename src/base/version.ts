// Which release this program is: the version in its package.json, for `--version`, /v1/cluster and the other members.
import { readFileSync } from 'node:fs'

export const ownRelease = readRelease()

function readRelease(): string {
  // Tests also run it from its source, which is one folder higher than what is compiled.
  const root = import.meta.url.endsWith('.ts') ? '../..' : '../../..'
  const path = new URL(`${root}/package.json`, import.meta.url)
  const { version }: { readonly version: string } = JSON.parse(readFileSync(path, 'utf8'))
  return version
}
