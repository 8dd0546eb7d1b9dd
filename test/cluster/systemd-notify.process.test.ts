// With `Type=notify`, systemd waits until a node reports that it is ready. A script stands in for `systemd-notify`.
import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'

t.test('systemd is notified once when a node is ready, and not while it has no quorum', async (t) => {
  const folder = temporaryDirectory(t)
  const told = join(folder, 'told')
  writeFileSync(join(folder, 'systemd-notify'), `#!/bin/sh\necho "$NOTIFY_SOCKET $*" >>'${told}'\n`)
  chmodSync(join(folder, 'systemd-notify'), 0o755)
  const { PATH } = process.env
  Object.assign(process.env, { PATH: `${folder}:${PATH}`, NOTIFY_SOCKET: '/some/socket' })
  t.teardown(() => {
    process.env['PATH'] = PATH
    delete process.env['NOTIFY_SOCKET']
  })

  const cluster = await ProcessCluster.prepare(t, 3)
  const [first, second, third] = cluster.nodes
  if (first === undefined || second === undefined || third === undefined) throw new Error('three nodes expected')
  first.start()
  await until('it listens', async () => first.log.includes('"msg":"started"'))
  t.notOk(existsSync(told))
  second.start()
  third.start()
  await Promise.all(cluster.nodes.map((node) => node.ready()))
  await until('each has told', async () => existsSync(told) && readFileSync(told, 'utf8').split('\n').length > 3)
  t.equal(readFileSync(told, 'utf8'), '/some/socket --ready\n'.repeat(3))
})
