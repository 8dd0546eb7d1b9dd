// Runs the commands of the container recipes in an environment whose NODE_OPTIONS preloads a tracer.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { TestCluster } from '../../src/testing/index.ts'
import { deploymentGuide, pathWithCli } from '../support/docs/pages.ts'
import { printedCode } from '../support/docs/printed.ts'
import { RunningProcess } from '../support/processes/command-line.ts'
import { spawnForTest } from '../support/processes/end-with-test.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'

const manifest = printedCode({ page: deploymentGuide, heading: 'Kubernetes', language: 'yaml' })
const dockerfile = printedCode({
  page: 'docs/operations/install/container.md',
  heading: '`holdfast run` in your own image',
  language: 'dockerfile',
})
const [, foldedArgument] = /- >-\n(.*?)\n +env:/s.exec(manifest) ?? assert.fail(manifest)
const [, imageCommand] = /^CMD (.*)$/m.exec(dockerfile) ?? assert.fail(dockerfile)
const recipes = {
  'billing/report': String(foldedArgument).replaceAll(/\s+/g, ' ').replace('30 2 * * *', '@every 2s'),
  report: String(imageCommand),
}

const tracer = `
console.log('tracing', require('node:path').basename(process.argv[1] ?? 'the job'))
process.on('SIGTERM', () => process.exit(0))`
const job = `#!/bin/sh
trap '' TERM
'${process.execPath}' --eval ''
echo started
until [ -e finish ]; do sleep 0.05; done
echo finished`

const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())

for (const [lock, command] of Object.entries(recipes))
  t.test(`only the job of ${lock} loads the tracer, and it finishes after SIGTERM`, async (t) => {
    const cwd = temporaryDirectory(t)
    writeFileSync(join(cwd, 'a tracer.cjs'), tracer)
    writeFileSync(join(cwd, 'report.sh'), job, { mode: 0o755 })
    const env = {
      PATH: pathWithCli(cwd),
      HOLDFAST_ENDPOINTS: cluster.endpoints.join(),
      NODE_OPTIONS: '--require "./a tracer.cjs"',
    }
    const child = spawnForTest('sh', ['-c', command.replace('/opt/app', '.')], { cwd, env, detached: true })
    t.teardown(() => child.kill('SIGKILL'))
    const container = new RunningProcess(child)
    await container.waitForOutput('started')
    container.signal('SIGTERM')
    if (command.includes('--drain')) await container.waitForError(/drain|finish/)
    writeFileSync(join(cwd, 'finish'), '')

    t.equal((await container.ended).out, 'tracing the job\nstarted\nfinished\n')
    t.same((await cluster.client().inspect(lock)).holders, [])
  })
