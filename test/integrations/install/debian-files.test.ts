// Checks that the Debian package's generated files and unit match the program. `npm test -- debian` tests the package
// itself.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { parseEnv } from 'node:util'
import t from 'tap'
import { createProgram } from '../../../src/cli/program.ts'
import { readConfig } from '../../../src/server/config.ts'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { options } from '../../../src/server/flags.ts'
import { deadLinks, pagesIn } from '../../support/docs/links.ts'
import { build, root } from '../../support/checkout.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

build()
const { manPage } = await import(`${root}scripts/pack/debian/man-page.mjs`)
const { settingsFile } = await import(`${root}scripts/pack/debian/settings.mjs`)
const { findRuntime } = await import(`${root}scripts/pack/debian/runtime.mjs`)
const { copyManual } = await import(`${root}scripts/pack/manual.mjs`)

t.test('the settings file lists each variable once, and its defaults give a node on loopback', async (t) => {
  const text: string = settingsFile()
  t.same(text.match(/(?<=^#?)\w+(?==)/gm)?.sort(), options.map(({ variable }) => variable).sort())
  const loopback = { host: '127.0.0.1' }
  t.has(readConfig([], { ...parseEnv(text.replaceAll(/^#.*\n/gm, '')) }), { http: loopback, peerListen: loopback })
})

t.test('the man page has every command and subcommand', async (t) => {
  const text: string = manPage({ version: '1', date: new Date(0) }).replaceAll('\\-', '-')
  const names = [...(await createProgram()).commands.map((command) => command.name()), 'tls cert']
  t.same(
    names.filter((name) => !text.includes(`.SS holdfast ${name} `)),
    [],
  )
})

t.test('the installed manual has no dead link, and has the pages that the settings file names', async (t) => {
  const directory = t.testdir()
  copyManual({ from: root, to: directory })
  t.ok(pagesIn(directory).includes('docs/operations/install/debian.md'))
  t.same(deadLinks(directory), [])
  const named: readonly string[] = settingsFile().match(/(?<=\/usr\/share\/doc\/holdfast\/)\S+\w/g) ?? []
  t.same(
    named.filter((page) => !existsSync(join(directory, page))),
    [],
  )
})

t.test('every service in the manual starts after the network, and therefore stops before it', async (t) => {
  const manual = join(root, 'docs')
  const blocks = pagesIn(manual).flatMap((page) => readFileSync(join(manual, page), 'utf8').split(/```|<<END/))
  const services = blocks.filter((block) => block.includes('\n[Service]\n'))
  t.not(services.length, 0)
  for (const service of services) t.match(service, '[Unit]\nWants=network-online.target\nAfter=network-online.target\n')
})

t.test('systemd restarts a node only after exits that may be transient', async (t) => {
  const unit = readFileSync(`${root}deploy/debian/holdfast@.service`, 'utf8')
  const final = /^RestartPreventExitStatus=(.*)/m.exec(unit)?.[1]?.split(' ').map(Number) ?? []
  t.same(
    Object.entries(exitCodes).flatMap(([ending, { code }]) => (final.includes(code) ? [] : ending)),
    ['bug', 'locked', 'address_in_use', 'cannot_start', 'write_failed', 'stop_cut_short'],
  )
})

t.test('the package rejects a Node.js that is too old to run a node', async (t) => {
  const required = Number(JSON.parse(readFileSync(`${root}package.json`, 'utf8')).engines.node.replace('>=', ''))
  const older = `v${required - 1}.99.0`
  const node = join(temporaryDirectory(t), 'node')
  writeFileSync(node, `#!/bin/sh\necho ${older}`, { mode: 0o755 })
  t.throws(() => findRuntime(node), new RegExp(`^Node.js ${required} or later is required, but found ${older}`))
})

t.test('the package accepts a Node.js that needs libatomic, as version 26 does, and depends on it', async (t) => {
  const directory = temporaryDirectory(t)
  const addProgram = (name: string, output: string) =>
    writeFileSync(join(directory, name), `#!/bin/sh\necho '${output}'`, { mode: 0o755 })
  t.intercept(process, 'env', { value: { ...process.env, PATH: `${directory}${delimiter}${process.env['PATH']}` } })
  addProgram('node', 'v26.0.0')
  addProgram('ldd', 'libatomic.so.1 => /lib/x86_64-linux-gnu/libatomic.so.1 (0x1000)')
  t.match(findRuntime(join(directory, 'node')), { version: 'v26.0.0', libraries: [] })
  t.match(readFileSync(`${root}deploy/debian/control`, 'utf8'), /^Depends: .*\blibatomic1\b/m)
  addProgram('ldd', 'libuv.so.1 => /lib/x86_64-linux-gnu/libuv.so.1 (0x1000)')
  t.throws(() => findRuntime(join(directory, 'node')), /libuv.so.1, which other machines may lack/)
})
