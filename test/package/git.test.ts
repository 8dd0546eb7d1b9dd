// A checkout, installed by npm: as a dependency from git, and without the packages that only developers need.
import { execFileSync } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../support/compiled.ts'
import { createProject, version } from './projects.ts'

const builders = ['typescript', 'esbuild', '@types/node', 'typebox']

t.test('npm installs it from git with its code, and a checkout without the compiler', async (t) => {
  const checkout = createProject(t)
  // The files as they are now, committed or not.
  const files = execFileSync('git', ['ls-files', '-co', '--exclude-standard'], { cwd: root, encoding: 'utf8' })
  for (const file of files.split('\n').filter(Boolean)) cpSync(join(root, file), join(checkout.folder, file))
  // Only the packages that build it: most others are for tests, and would take npm minutes.
  const manifest = JSON.parse(readFileSync(join(checkout.folder, 'package.json'), 'utf8'))
  const { devDependencies } = manifest
  manifest.devDependencies = Object.fromEntries(builders.map((name) => [name, devDependencies[name]]))
  writeFileSync(join(checkout.folder, 'package.json'), JSON.stringify(manifest))
  checkout.run('npm', 'install', '--package-lock-only', '--no-audit')
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost']
  checkout.run('git', 'init', '-q')
  checkout.run('git', 'add', '.')
  checkout.run('git', ...author, 'commit', '-q', '-m', 'test')

  const project = createProject(t)
  project.run('npm', 'install', '--no-audit', `git+file://${checkout.folder}`)
  project.add('cluster.mjs')
  t.equal(project.run('node', 'cluster.mjs'), 'three nodes, two locks\n')

  checkout.run('npm', 'ci', '--omit=dev', '--no-audit')
  cpSync(join(project.folder, 'node_modules/holdfast/build'), join(checkout.folder, 'build'), { recursive: true })
  t.equal(checkout.run('node', 'build/src/main.js', '--version'), `${version}\n`)
})
