// Tests the Python client against a node that requires TLS and access keys, set up with the CLI as an operator would.
import t from 'tap'
import { renameSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { holdfast } from '../support/processes/command-line.ts'
import { call } from '../support/processes/http-client.ts'
import { freePort, ProcessCluster, until } from '../support/processes/process-cluster.ts'
import { frameworksPython, pythons, startPython } from './python.ts'

t.setTimeout(300_000)

const cluster = await ProcessCluster.prepare(t, 1)
const node = cluster.node('n1')
const file = (name: string) => join(cluster.directory, name)
await holdfast(t, ['tls', 'ca', '--dir', cluster.directory])
await holdfast(t, ['tls', 'cert', 'n1', '--host', '127.0.0.1', '--dir', cluster.directory])
const added = await holdfast(t, ['key', 'add', 'billing', '--hold', 'billing/'], {
  HOLDFAST_ACCESS_FILE: file('access.json'),
})
const key = added.out.trim()
const unknownKey = `hf_${'0'.repeat(12)}_${'0'.repeat(64)}`
node.start({ 'http-cert': file('n1.pem'), 'http-key': file('n1.key'), 'access-file': file('access.json') })
const url = node.url.replace('http:', 'https:')
const ca = await readFile(file('ca.pem'), 'utf8')
await until('the node is ready', async () => (await call(`${url}/readyz`, { method: 'GET', ca })).status === 200)
const env = { HOLDFAST_ENDPOINTS: url, HOLDFAST_CA_FILE: file('ca.pem') }

// Newer versions of Python check certificates more strictly.
for (const [version, python] of Object.entries(pythons))
  t.test(`the client uses the variables of the CLI, and reports each denial (${version} Python)`, async (t) => {
    const source = `
with holdfast.Client() as client:
    with report(), client.lock("billing/${version}"): print(next(client.observe("billing/${version}")).token > 0)
    with report(): client.acquire("payroll")
    with report(): client.lead("payroll", print)
with report(): next(holdfast.Client(key="${unknownKey}").observe("billing/a"))
with report(): holdfast.Client("${url.replace('127.0.0.1', 'localhost')}", timeout=2).leader("billing/a")
del os.environ["HOLDFAST_CA_FILE"]
with report(): holdfast.Client(timeout=2).leader("billing/a")`
    const program = startPython(t, source, { python, env: { HOLDFAST_KEY: key, HOLDFAST_KEY_FILE: '', ...env } })
    t.same(await program.rest(), [
      ...['True', 'ok', 'AccessDenied forbidden', 'AccessDenied forbidden', 'AccessDenied unauthenticated'],
      ...['Unavailable unreachable', 'Unavailable unreachable'],
    ])
    t.notMatch(program.log(), key)
  })

t.test('a lock outlasts a key that is denied until its file is rotated', async (t) => {
  const setKey = (text: string) => {
    writeFileSync(file('next.key'), `${text}\n`)
    renameSync(file('next.key'), file('client.key'))
  }
  setKey(key)
  const source = `
with holdfast.Client() as client, client.lock("billing/rotated", ttl=12) as lock:
    input("held\\n")
    while lock.remaining() < 8: assert not lock.lost.wait(0.05)`
  const program = startPython(t, source, { env: { HOLDFAST_KEY_FILE: file('client.key'), ...env } })
  await program.line()
  setKey(unknownKey)
  await program.logged(/could not renew lock 'billing\/rotated': unauthenticated/)
  setKey(key)
  program.resume()
  t.same(await program.rest(), [])
})

for (const worker of ['sync', 'gevent'])
  t.test(`a ${worker} worker of Gunicorn uses a client that took a lock while preloading`, async (t) => {
    const address = `127.0.0.1:${await freePort()}`
    const source = `
from gunicorn.app.wsgiapp import run
client = holdfast.Client()
with client.lock("billing/migration"): pass
def app(environment, respond):
    with client.lock("billing/request") as lock: respond("200 OK", [])
    return [lock.name.encode()]
sys.argv[1:] = "--preload --worker-class ${worker} --bind ${address} __main__:app".split()
run()`
    const program = startPython(t, source, {
      python: frameworksPython,
      env: { HOLDFAST_KEY: key, HOME: cluster.directory, ...env },
    })
    await program.logged(/Booting worker/)
    t.match(await call(`http://${address}/`), { status: 200, text: 'billing/request' })
    program.child.kill('SIGTERM')
    await program.logged(/Shutting down/)
  })
