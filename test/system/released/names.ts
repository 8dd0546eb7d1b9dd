// Tests that every public name of a release still exists in the current build. The upgrades check those that nodes serve.
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { current, fileOf, startScript } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'
import { removedCommands, removedPackageNames, removedTypes } from './removed-names.ts'
import { entryPoints, filesOf, missingNames, packageNames } from './surface.ts'

async function helpOf(...command: readonly string[]): Promise<string> {
  return (await startScript([...command, '--help']).exit).out
}

/**
 * Returns the flags that a command rejects. Flags missing from its help are tried, because they may be hidden aliases.
 */
async function rejectedFlags(command: readonly string[], flags: readonly string[]): Promise<readonly string[]> {
  const help = await helpOf(...command)
  const rejected: string[] = []
  for (const flag of flags.filter((name) => !new RegExp(`^ {2}(-\\w, | {4})?${name} `, 'm').test(help))) {
    // The second flag keeps the node from starting.
    const { out, err } = await startScript([...command, `${flag}=1`, '--no-such-flag']).exit
    if (new RegExp(`unknown (option|flag)\\W+${flag}(?![\\w-])`, 'i').test(out + err)) rejected.push(flag)
  }
  return rejected
}

/** A module that compiles only if each exported type of the release still has all its fields or string values. */
function typeAssertions(release: Build): string {
  const declarations = filesOf(release, '.d.ts').map(({ text }) => text)
  const lines = ['type Keys<T> = T extends string ? T : T extends object ? keyof T & string : never']
  const modulesOf = (build: Build) =>
    new Map([...entryPoints(build, 'types')].map(([entry, path]) => [entry, path.replace(/\.d\.ts$/, '.js')]))
  for (const [number, [entry, path]] of [...modulesOf(release)].entries()) {
    if (!path.endsWith('.js')) continue
    lines.push(`import type * as old${number} from ${JSON.stringify(path)}`)
    lines.push(`import type * as now${number} from ${JSON.stringify(modulesOf(current).get(entry))}`)
    const index = readFileSync(path.replace(/\.js$/, '.d.ts'), 'utf8')
    for (const name of index.match(/(?<=^export type \{[^}]*)\w+/gm) ?? []) {
      if (removedTypes.includes(name)) continue
      const generic = new RegExp(`^export (?:interface|type) ${name}<([^>]*)>`, 'm')
      const [, parameters] = generic.exec(declarations.join('\n')) ?? []
      const type = parameters === undefined ? name : `${name}<${parameters.replaceAll(/[^,]+/g, 'any')}>`
      const lost = `Exclude<Keys<old${number}.${type}>, Keys<now${number}.${type}>>`
      lines.push(`export const ${name}${number}: never = null! as \`${name}.\${${lost}}\``)
    }
  }
  return lines.join('\n')
}

function belongsToRemovedCommand(name: string): boolean {
  const [, command = ''] = /^(?:command|flag) holdfast (\S+)/.exec(name) ?? []
  return removedCommands.includes(command)
}

/** One name from each source, to prove that the sources are read. */
const samples = [
  ...['method ./client LockClient.acquire', 'flag holdfast run --ttl VALUE'],
  ...['exit config 2', 'exit usage 112', 'variable HOLDFAST_ID'],
]

export async function testNamesOf(t: Test, release: Build): Promise<void> {
  const nodeHelp = await helpOf(fileOf(release, 'main.js'))

  await t.test('the exports, commands, flags, exit codes and variables still exist', async (t) => {
    const released = await packageNames(release, nodeHelp)
    const currentNames = await packageNames(current, await helpOf(fileOf(current, 'main.js')))
    t.same(missingNames(samples, released), [])
    const missing = missingNames(released, currentNames).filter((name) => !belongsToRemovedCommand(name))
    t.same(missing.toSorted(), removedPackageNames.toSorted())
  })

  await t.test('the exported types keep their fields and values', async (t) => {
    const file = join(t.testdir(), 'types.mts')
    const source = typeAssertions(release)
    t.match(source, '.AcquireOptions>')
    writeFileSync(file, source)
    const options = '--ignoreConfig --noEmit --strict --skipLibCheck --module nodenext --types node'.split(' ')
    const tsc = join(current.directory, 'node_modules/.bin/tsc')
    const { status, stdout } = spawnSync(tsc, [...options, file], { cwd: current.directory, encoding: 'utf8' })
    t.same({ status, stdout }, { status: 0, stdout: '' })
  })

  await t.test("a node accepts the release's flags, and so does `holdfast serve`", async (t) => {
    const nodeFlags: readonly string[] = nodeHelp.match(/(?<=^ {2})--[a-z-]+/gm) ?? []
    t.ok(nodeFlags.includes('--members'))
    for (const command of [[fileOf(current, 'main.js')], [fileOf(current, 'cli/main.js'), 'serve']])
      t.same(await rejectedFlags(command, [...nodeFlags, '--never-released']), ['--never-released'])
  })
}
