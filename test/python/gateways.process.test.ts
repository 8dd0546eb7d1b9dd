// Tests the Python client's extra headers, and its errors behind a gateway that changes paths.
import type { Socket } from 'node:net'
import t from 'tap'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { startHeaderGateway } from '../support/proxies/header-gateway.ts'
import { startPython } from './python.ts'

t.setTimeout(300_000)

const { url } = (await ProcessCluster.start(t, 1)).node('n1')

t.test('every call has the headers of the option, or else of the variable', async (t) => {
  const gateway = await startHeaderGateway(t, url)
  const source = `
clock.stop()
for headers in None, {"x-gateway-key": "from: option"}:
    with holdfast.Client(headers=headers, timeout=600) as client, client.lock("headers", ttl=600) as lock:
        clock.advance(300)
        while lock.remaining() < 300: time.sleep(0.01)
        client.inspect("headers")`
  const env = { HOLDFAST_ENDPOINTS: gateway.url, HOLDFAST_HEADERS: 'X-Other: 1\r\nX-Gateway-Key: from: variable\n' }
  await startPython(t, source, { env }).rest()
  const calls = ['acquire', 'renew', 'headers', 'release']
  t.same(
    [...gateway.seen],
    ['variable', 'option'].flatMap((origin) => calls.map((call) => `${call} from: ${origin}`)),
  )
})

t.test('invalid headers are rejected, and no error contains a value', async (t) => {
  const source = `
def attempt(**options):
    try: holdfast.Client("localhost:1", **options); print("accepted")
    except (TypeError, ValueError) as error: print(error)
for name in "X secret", "X\\n", "HOST", "Holdfast-Cluster", "Authorization": attempt(key="hf_a", headers={name: "secret"})
for value in "secret\\r\\nX: 1", "secret\\n", "secret\\x7f", b"secret": attempt(headers={"X": value})
attempt(headers={"X": "secret", "x": "secret"})
attempt(headers={"Authorization": "secret"})
attempt()`
  const lines = await startPython(t, source, { env: { HOLDFAST_HEADERS: 'secret' } }).rest()
  const [token, control] = [/must be an HTTP token/, /value of X must be ASCII without control characters/]
  const own = [/sets HOST itself/, /sets Holdfast-Cluster itself/, /sets Authorization itself/]
  t.match(lines, [token, token, ...own, control, control, control, /mapping/, /twice/, 'accepted', /'Name: value'/])
  t.notMatch(lines.join(), /secret/)
})

t.test('the error names a proxy that decodes the slash in a name', async (t) => {
  const gateway = await startHeaderGateway(t, url, (path) => path.replaceAll('%2F', '/'))
  const program = startPython(t, 'with report(): holdfast.Client(timeout=600).acquire("a/b")', {
    env: { HOLDFAST_ENDPOINTS: gateway.url },
  })
  t.same(await program.rest(), ['HoldfastError not_found'])
  t.match(program.log(), /a proxy or gateway may have decoded the %2F/)
})

t.test('a worker leaves a connection that a load balancer has routed to an older node', async (t) => {
  const seen = new Set<Socket>()
  let older = new Set<Socket>()
  const gateway = await startHeaderGateway(t, url, (path, from) => {
    seen.add(from)
    return older.has(from) ? path.replace('/heartbeat', '/unknown') : path
  })
  const source = `
errors = []
with holdfast.Client(timeout=600, ttl=600) as client:
    running = client.partitions("balanced", 1, lambda lock: lock.lost.wait(), on_error=errors.append)
    print("joined"), input()
    while not errors: time.sleep(0.01)
    stop_at = running._worker._session.stop_at
    while running._worker._session.stop_at == stop_at: time.sleep(0.01)
    print(errors[0].code)`
  const program = startPython(t, source, { env: { HOLDFAST_ENDPOINTS: gateway.url } })
  t.equal(await program.line(), 'joined')
  older = new Set(seen)
  program.resume()
  t.same(await program.rest(), ['not_found'])
})
