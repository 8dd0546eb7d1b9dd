// Runs programs/fake-timers.cjs under Vitest and Jest, each with its own fake timers.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { fullTarball } from '../../support/projects.ts'
import { Application, packages } from './application.ts'

const runners = {
  Vitest: {
    command: [
      join(packages, 'vitest/vitest.mjs'),
      'run',
      '--no-cache',
      '--globals',
      '--pool=threads',
      '--reporter=json',
    ],
    extension: 'mjs',
    prelude: `import { defineTests } from './fake-timers.cjs'; const timers = vi, load = (name) => import(name)`,
  },
  Jest: {
    command: [join(packages, 'jest/bin/jest.js'), '--no-cache', '--no-watchman', '--runInBand', '--json'],
    extension: 'js',
    prelude: `const { defineTests } = require('./fake-timers.cjs'); const timers = jest, load = require`,
  },
}

for (const [name, { command, extension, prelude }] of Object.entries(runners)) {
  t.test(`under the fake timers of ${name}, the client and the testing kit work or name the cause`, async (t) => {
    const application = new Application(t, fullTarball)
    const { variables } = await application.startCluster(t)
    application.write(`timers.test.${extension}`, `${prelude}\ndefineTests({ runner: '${name}', timers, load })`)
    await application.run([...command, '--testTimeout=120000', '--outputFile=report.json'], variables)
    const report = JSON.parse(readFileSync(join(application.directory, 'report.json'), 'utf8'))
    t.has(report, { numPassedTests: 7, numFailedTests: 0 })
  })
}
