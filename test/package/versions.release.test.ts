// Tests the package, its client and a cluster on each supported version of Node.js.
import { join } from 'node:path'
import t from 'tap'
import { root } from '../support/checkout.ts'
import { createProject, fullTarball } from './projects.ts'

for (const major of [20, 22, 24, 26])
  t.test(`Node.js ${major} installs it, serves three nodes, and loads one client`, async (t) => {
    const project = createProject(t).using(join(root, 'node_modules/.cache/holdfast-node', String(major), 'bin'))
    t.match(project.run('node', '--version'), `v${major}.`)
    // One package is optional in the manifest, but must be there anyway (see CONTRIBUTING.md).
    project.run('npm', 'install', '--no-audit', '--engine-strict', '--omit=optional', fullTarball)
    for (const program of ['cluster.mjs', 'commonjs.cjs']) project.add(program)
    t.equal(project.run('node', 'cluster.mjs'), 'three nodes, two locks\n')
    t.equal(project.run('node', 'commonjs.cjs'), 'one client\n')
  })
