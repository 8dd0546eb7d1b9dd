// Which compiled files an entry point needs: what it imports, what that imports, and the files of threads and processes.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const imports = /\b(?:from|import)\s*'(\.[^']+)'/g
const started = /new URL\('([^']+\.js)', import\.meta\.url\)/g

/** Returns paths below `folder`. What is imported only when needed (`import()`) does not count. */
export function reachableFrom(entries, folder) {
  const found = new Set()
  const follow = (file) => {
    if (found.has(file)) return
    found.add(file)
    const text = readFileSync(join(folder, file), 'utf8')
    for (const [, from] of [...text.matchAll(imports), ...text.matchAll(started)]) {
      const target = join(dirname(file), file.endsWith('.d.ts') ? from.replace(/\.[jt]s$/, '.d.ts') : from)
      if (!target.startsWith('..') && existsSync(join(folder, target))) follow(target)
    }
  }
  for (const entry of entries) follow(entry)
  return [...found]
}
