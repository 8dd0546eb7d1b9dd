// Tests the Python client under gevent, whose threads survive a fork. frameworks.release.test.ts has other frameworks.
import t from 'tap'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { operatorAt, startPython } from './python.ts'

t.test('under gevent, a forked child does not renew the lock of its crashed parent', async (t) => {
  const { url } = (await ProcessCluster.start(t, 1)).node('n1')
  const source = `
from gevent import monkey, socket
monkey.patch_all()
clock.stop()
with holdfast.Client().lock("gevent", ttl=4):
    clock.start()
    if os.fork() == 0:
        print("forked")
        socket.wait_read(1, 50)  # until the test closes the socket
    os._exit(0)`
  const program = startPython(t, source, { env: { HOLDFAST_ENDPOINTS: url } })
  await program.line()
  t.match(await operatorAt(url).send('acquire', 'gevent', { waitMs: 40_000 }), { status: 200 })
  program.child.stdout.destroy()
})
