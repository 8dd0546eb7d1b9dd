// Starts the node and the CLI on a Node.js that claims to be older than the required release.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { transformSync } from 'esbuild'
import t from 'tap'
import { built, fromRoot } from '../../support/checkout.ts'

const required = Number(JSON.parse(readFileSync(fromRoot('package.json'), 'utf8')).engines.node.replace('>=', ''))
const older = `${required - 1}.99.0`

/** Fakes the version, and prints the path of each file that the program loads. */
const preload = `
  import { registerHooks } from 'node:module'
  import { fileURLToPath } from 'node:url'
  Object.defineProperty(process.versions, 'node', { value: '${older}' })
  registerHooks({
    load(url, context, nextLoad) {
      if (url.startsWith('file:')) console.log(fileURLToPath(url))
      return nextLoad(url, context)
    },
  })`

/** Ubuntu 22.04 installs Node.js 12. This also finds a `require` with the prefix `node:`, which that release lacks. */
function needsNewerSyntax(file: string): boolean {
  const text = readFileSync(file, 'utf8')
  return transformSync(text, { target: 'node12.22' }).code !== transformSync(text, { target: 'esnext' }).code
}

const programs = [
  { file: 'src/main.js', prefix: 'holdfast: cannot_start', exitCode: 5 },
  { file: 'bundled/cli/main.js', prefix: 'holdfast', exitCode: 112 },
]

for (const { file, prefix, exitCode } of programs)
  t.test(`${file} names the required Node.js before it loads anything that an old one cannot parse`, async (t) => {
    const args = [`--import=data:text/javascript,${encodeURIComponent(preload)}`, built(file), '--version']
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
    t.equal(stderr, `${prefix}: Node.js ${required} or later is required, but found ${older}\n`)
    t.equal(status, exitCode)
    const loaded = stdout.trim().split('\n')
    t.equal(loaded[0], built(file))
    t.strictSame(loaded.filter(needsNewerSyntax), [])
  })
