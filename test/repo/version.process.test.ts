// Tests `npm run set-version` on a copy of the files that mention the current version.
import t from 'tap'
import type { Test } from 'tap'
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/checkout.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { read } from '../support/sources.ts'

const { version } = JSON.parse(read('package.json'))
const files = execFileSync('git', ['grep', '-lF', version], { cwd: root, encoding: 'utf8' }).trim().split('\n')

function setVersion(cwd: string, ...args: readonly string[]) {
  return spawnSync(process.execPath, [join(root, 'scripts/pack/version.mjs'), ...args], { cwd, encoding: 'utf8' })
}

function copyFiles(t: Test) {
  const directory = temporaryDirectory(t)
  for (const file of files) cpSync(join(root, file), join(directory, file))
  const readCopy = (file: string) => readFileSync(join(directory, file), 'utf8')
  const changedFiles = () => files.filter((file) => readCopy(file) !== read(file))
  return { directory, readCopy, changedFiles }
}

t.test('all packages have the same version', async (t) => {
  const { status, stderr } = setVersion(root, '--check', version)
  t.strictSame({ status, stderr }, { status: 0, stderr: '' })
})

t.test('it sets the version of each package, and changes nothing else', async (t) => {
  const { directory, readCopy, changedFiles } = copyFiles(t)
  t.equal(setVersion(directory, '98.76.54').status, 0)
  const lockFile = JSON.parse(read('package-lock.json'))
  lockFile.version = '98.76.54'
  lockFile.packages[''].version = '98.76.54'
  t.ok(readCopy('package-lock.json') === `${JSON.stringify(lockFile, null, 2)}\n`, 'dependencies keep their versions')
  t.equal(JSON.parse(readCopy('package.json')).version, '98.76.54')
  t.match(readCopy('deploy/helm/Chart.yaml'), '\nversion: 98.76.54\nappVersion: 98.76.54\n')
  t.match(readCopy('clients/python/src/holdfast/__init__.py'), '__version__ = "98.76.54"')

  t.equal(setVersion(directory, version).status, 0)
  t.strictSame(changedFiles(), [])
})

t.test('a failed check, an invalid version and a file without its version change nothing', async (t) => {
  const { directory, changedFiles } = copyFiles(t)
  t.match(setVersion(directory, '--check', '98.76.54'), { status: 1, stderr: /not 98.76.54 in package.json, / })
  for (const invalid of ['v1.0.0', '1.0.0-rc.1', '1.02.0'])
    t.match(setVersion(directory, invalid), { status: 1, stderr: /must be three numbers/ }, invalid)
  writeFileSync(join(directory, 'deploy/helm/Chart.yaml'), '')
  t.match(setVersion(directory, '98.76.54'), { status: 1, stderr: /Chart.yaml has no version/ })
  t.strictSame(changedFiles(), ['deploy/helm/Chart.yaml'])
})
