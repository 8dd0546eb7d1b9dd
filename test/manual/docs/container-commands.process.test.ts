// Runs the commands of the container recipes in an environment whose NODE_OPTIONS preloads a tracer.
import assert from 'node:assert/strict'
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { deploymentGuide } from '../../support/docs/pages.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { program as cli, RunningProcess } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const manifest = printedCode({ page: deploymentGuide, heading: 'Kubernetes', language: 'yaml' })
const dockerfile = printedCode({
  page: 'docs/operations/install/container.md',
  heading: '`holdfast run` in your own image',
  language: 'dockerfile',
})
const [, shell = ''] = /command: \[tini, --, (\w+), -c\]/.exec(manifest) ?? assert.fail(manifest)
const [, foldedArgument] = /- >-\n(.*?)\n +env:/s.exec(manifest) ?? assert.fail(manifest)
const [, imageCommand] = /^CMD (.*)$/m.exec(dockerfile) ?? assert.fail(dockerfile)
const scheduler = [shell, '-c', String(foldedArgument).replaceAll(/\s+/g, ' ').replace('30 2 * * *', '@every 2s')]
const recipes: Record<string, string[]> = { 'billing/report': scheduler, report: JSON.parse(String(imageCommand)) }

const tracer = `
console.log('tracing', require('node:path').basename(process.argv[1] ?? 'the job'))
process.on('SIGTERM', () => process.exit(0))`
const job = `#!/bin/bash
trap '' TERM
'${process.execPath}' --eval 'console.log(process.env["spring.profile"])'
echo started
until [ -e finish ]; do sleep 0.05; done
echo finished`

const cluster = await TestCluster.start({ nodes: 1 })
t.teardown(() => cluster.stop())

function startContainer(t: Test, command: readonly string[], cwd: string): RunningProcess {
  symlinkSync(cli, join(cwd, 'holdfast'))
  const env = {
    PATH: `${cwd}:${process.env['PATH']}`,
    HOLDFAST_ENDPOINTS: cluster.endpoints.join(),
    NODE_OPTIONS: '--require "./a tracer.cjs"',
    // Some shells drop a variable with such a name.
    'spring.profile': 'production',
  }
  const [program = '', ...args] = command.map((word) => word.replaceAll('/opt/app', '.'))
  const child = spawnForTest(program, args, { cwd, env, detached: true })
  t.teardown(() => child.kill('SIGKILL'))
  return new RunningProcess(child)
}

t.test('the scheduler does not start without the program of its job', async (t) => {
  t.match(await startContainer(t, scheduler, temporaryDirectory(t)).ended, { code: 1, err: /report.sh: not found/ })
})

for (const [lock, command] of Object.entries(recipes))
  t.test(`only the job of ${lock} loads the tracer, and it finishes after SIGTERM`, async (t) => {
    const cwd = temporaryDirectory(t)
    writeFileSync(join(cwd, 'a tracer.cjs'), tracer)
    writeFileSync(join(cwd, 'report.sh'), job, { mode: 0o755 })
    const container = startContainer(t, command, cwd)
    await container.waitForOutput('started')
    container.signal('SIGTERM')
    if (command === scheduler) await container.waitForError(/drain|finish/)
    writeFileSync(join(cwd, 'finish'), '')

    t.equal((await container.ended).out, 'tracing the job\nproduction\nstarted\nfinished\n')
    t.same((await cluster.client().inspect(lock)).holders, [])
  })
