// Tests installing from source with npm: as a git dependency, and as a checkout without dev dependencies.
import { execFileSync } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../../support/checkout.ts'
import { splitsLocalCluster } from './local-cluster.ts'
import { createProject, installTools, version } from '../../support/projects.ts'
import type { Project } from '../../support/projects.ts'

const builders = ['typescript', '@types/node', 'typebox']

const checkout = createProject(t)

t.before(() => {
  // Copy the working tree, including uncommitted changes.
  const files = execFileSync('git', ['ls-files', '-co', '--exclude-standard'], { cwd: root, encoding: 'utf8' })
  for (const file of files.split('\n').filter(Boolean)) cpSync(join(root, file), join(checkout.directory, file))
  // Keep only the dev dependencies that the build needs. The others would take npm minutes to install.
  const manifest = JSON.parse(readFileSync(join(checkout.directory, 'package.json'), 'utf8'))
  const { devDependencies } = manifest
  manifest.devDependencies = Object.fromEntries(builders.map((name) => [name, devDependencies[name]]))
  writeFileSync(join(checkout.directory, 'package.json'), JSON.stringify(manifest))
  checkout.run('npm', 'install', '--package-lock-only', '--no-audit')
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost']
  checkout.run('git', 'init', '-q')
  checkout.run('git', 'add', '.')
  checkout.run('git', ...author, 'commit', '-q', '-m', 'test')
})

/** Follows the installation guide. */
function installFromGit(project: Project): void {
  const guide = readFileSync(join(root, 'docs/guides/installing.md'), 'utf8')
  const commands = /^### Install from a git URL$.*?^```console\n(.*?)^```$/ms.exec(guide)?.[1] ?? 'false'
  project.run(
    'sh',
    '-ec',
    commands.replaceAll(/^\$ /gm, '').replace(/git\+https:\S+/, `--no-audit git+file://${checkout.directory}`),
  )
  project.add('cluster.mjs')
}

t.test('npm 12 installs it from git, also from the lock file', async (t) => {
  const project = createProject(t).using(installTools(t, 'npm@12'))
  t.match(project.run('npm', '--version'), /^12\./)
  installFromGit(project)
  project.run('npm', 'ci', '--no-audit')
  t.equal(project.run('node', 'cluster.mjs'), 'three nodes, two locks\n')
})

t.test('npm installs it from git with its code, and a checkout without the compiler', async (t) => {
  const project = createProject(t)
  installFromGit(project)
  t.equal(project.run('node', 'cluster.mjs'), 'three nodes, two locks\n')
  await splitsLocalCluster(t, project)

  checkout.run('npm', 'ci', '--omit=dev', '--no-audit')
  cpSync(join(project.directory, 'node_modules/holdfast/build'), join(checkout.directory, 'build'), { recursive: true })
  t.equal(checkout.run('node', 'build/src/main.js', '--version'), `${version}\n`)
})
