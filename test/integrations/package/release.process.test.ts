// Checks the release command, which packed this suite's tarballs. The `python` and `install` suites check its other files.
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import t from 'tap'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { root } from '../../support/checkout.ts'
import { clientTarball, createProject, fullTarball } from '../../support/projects.ts'

/** Runs the command on a machine whose only programs are in `cwd`. */
function release(cwd: string, ...flags: readonly string[]) {
  const script = join(root, 'scripts/pack/release.mjs')
  return spawnSync(process.execPath, [script, ...flags], { cwd, env: { PATH: cwd }, encoding: 'utf8' })
}

t.test('SHA256SUMS has the checksums of the tarballs', async (t) => {
  const { stdout } = spawnSync('sha256sum', ['--check', 'SHA256SUMS'], { cwd: dirname(fullTarball), encoding: 'utf8' })
  t.equal(stdout, `${basename(fullTarball)}: OK\n${basename(clientTarball)}: OK\n`)
})

t.test('it names every artifact that the machine cannot build, and builds nothing', async (t) => {
  const directory = temporaryDirectory(t)
  t.match(release(directory, '--into', 'release'), {
    status: 1,
    stderr:
      /wheel: .*Python.*\n.*sdist: .*flit-core.*\n.*jar: .*Maven.*\n.*chart: .*Helm.*\n.*manual: .*mdBook.*\n.*debian: .*dpkg.*\n.*--only server client\n$/,
  })
  t.same(readdirSync(directory), [])
})

t.test('a tool that fails or writes no file leaves no SHA256SUMS', async (t) => {
  for (const [script, stderr] of [
    ['[ "$1" = version ]', /`helm package .*` failed/],
    ['exit 0', /did not write charts\/holdfast-/],
  ] as const) {
    const directory = temporaryDirectory(t)
    writeFileSync(join(directory, 'helm'), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
    t.match(release(directory, '--only', 'chart', '--into', 'release'), { status: 1, stderr })
    t.notOk(existsSync(join(directory, 'release/SHA256SUMS')))
  }
})

t.test('it rejects a directory that has files', async (t) => {
  const { directory } = createProject(t)
  t.match(release(directory, '--only', 'client', '--into', '.'), { status: 1, stderr: /is not empty/ })
  t.same(readdirSync(directory), ['package.json'])
})
