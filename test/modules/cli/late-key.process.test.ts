// Tests `holdfast schedule` and `work` with a key file whose key becomes invalid. key-rotation.test.ts has the timing.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { startGuarded } from '../../support/http/guarded.ts'
import { environmentFor, holdfast, start } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

async function startNode(t: Test) {
  const node = await startGuarded(t, { app: { hold: ['app/'] } })
  const keyFile = join(temporaryDirectory(t), 'key')
  writeFileSync(keyFile, node.keys.app)
  const url = await node.app.listen({ host: '127.0.0.1', port: 0 })
  return { node, keyFile, env: { ...environmentFor(url), HOLDFAST_KEY_FILE: keyFile } }
}

t.test('a late key stops neither the running command nor the later runs', async (t) => {
  const { node, keyFile, env } = await startNode(t)
  const command = ['sh', '-c', 'trap "exit 0" USR1; echo begun; while :; do sleep 0.05; done']
  const flags = ['--ttl', '5m', '--retry-delay', '0']
  const scheduler = start(t, ['schedule', 'app/job', '*/2 * * * * *', ...flags, '--', ...command], env)
  await scheduler.waitForOutput('begun')
  node.revoke('app')
  await scheduler.waitForError('no longer valid')
  scheduler.signal('SIGUSR1')
  await scheduler.waitForError('attempt 1: done')
  writeFileSync(keyFile, node.addKey('app'))
  await scheduler.waitForError('valid again')
  await scheduler.waitForOutput('begun\nbegun')
  scheduler.signal('SIGTERM')
  scheduler.signal('SIGUSR1')
  t.match(await scheduler.ended, { signal: 'SIGTERM' })
})

t.test('a key file that has never worked ends the command', async (t) => {
  const { node, env } = await startNode(t)
  node.revoke('app')
  t.match(await holdfast(t, ['work', 'app/group', '-n', '1', '--', 'true'], env), { code: 117, err: /HOLDFAST_KEY/ })
})
