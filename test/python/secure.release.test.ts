// Tests the Python client against a node that requires TLS and access keys.
import t from 'tap'
import { renameSync, writeFileSync } from 'node:fs'
import { pythons, startPython } from './python.ts'
import { startSecureNode } from './secure-node.ts'

t.setTimeout(300_000)

const { url, key, env, file } = await startSecureNode(t)
const unknownKey = `hf_${'0'.repeat(12)}_${'0'.repeat(64)}`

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
with holdfast.Client() as client, client.lock("billing/rotated", ttl=600) as lock:
    input("held\\n")
    clock.advance(300)
    while lock.remaining() < 300: assert not lock.lost.wait(0.05)`
  const program = startPython(t, source, { env: { HOLDFAST_KEY_FILE: file('client.key'), ...env } })
  await program.line()
  setKey(unknownKey)
  program.resume()
  await program.logged(/could not renew lock 'billing\/rotated': unauthenticated/)
  setKey(key)
  t.same(await program.rest(), [])
})
