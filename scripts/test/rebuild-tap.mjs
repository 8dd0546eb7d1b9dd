// Tap applies the plugin list of .taprc only after it has rebuilt itself, so the first run of `npx tap` would fail.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'

const tap = 'node_modules/.bin/tap'

/** Call it after an installation. It does nothing if that has left tap out. */
export function rebuildTap() {
  if (!existsSync(tap)) return
  const { status, stderr } = spawnSync(process.execPath, [tap, 'build'], { encoding: 'utf8' })
  if (status !== 0) console.error(`${stderr}\nRebuilding tap failed. This affects npx tap, but not npm test.`)
}
