// Tests calls that begin before the event loop has read what a server did to an idle connection, as after blocking work.
import type { Socket } from 'node:net'
import t from 'tap'
import { Operations } from '../../../../src/client/calls/operations.ts'
import { processEnvironment } from '../../../../src/client/environment.ts'
import { resolveOptions } from '../../../../src/client/settings/options.ts'
import { http, startHostileServer } from '../../../support/client/hostile-server.ts'

const closings = { silently: '', 'with a 408': http({ status: '408 Timeout', headers: ['connection: close'] }) }

for (const [how, bytes] of Object.entries(closings))
  t.test(`a call that cannot be retried avoids a connection that was closed ${how}`, async (t) => {
    const sockets: Socket[] = []
    const server = await startHostileServer(t, (socket) => {
      sockets.push(socket)
      socket.write(http())
    })
    const environment = processEnvironment({ endpoints: [server.url] })
    t.teardown(() => environment.close())
    const operations = new Operations({ environment, options: resolveOptions({ endpoints: [server.url] }) })
    await operations.get('/v1/cluster')
    sockets[0]?.write(bytes)
    sockets[0]?.destroy()
    t.same(await operations.post('/v1/cluster/finalize-upgrade', {}), {})
  })
