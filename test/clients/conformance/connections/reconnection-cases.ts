// The cases for slow handshakes, idle connections, busy work and slow key files. Each is a rule under "Reconnecting" in
// docs/reference/client-protocol.md. Their delays are part of the fault, and many have a real deadline.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { longTtlMs, secret } from './scene.ts'
import type { Scene } from './scene.ts'
import type { TlsGateway } from './tls-gateway.ts'

type Cases = Readonly<Record<string, (scene: Scene) => Promise<void>>>

/** The default TTL. With a shorter one, the CLI's grace period takes half of the time for a renewal. */
const ttlMs = 30_000

function errorResponse(status: string, type: string, body: string): string {
  const headers = [`content-type: ${type}`, `content-length: ${body.length}`, 'connection: close']
  return `HTTP/1.1 ${status}\r\n${headers.join('\r\n')}\r\n\r\n${body}`
}

/** A node writes this to a connection on which no complete request has arrived in time. */
const nodeTimeout = errorResponse(
  '400 Invalid request',
  'application/problem+json',
  JSON.stringify({
    type: 'urn:holdfast:error:invalid_request',
    title: 'Invalid request',
    status: 400,
    code: 'invalid_request',
    detail: 'the request took too long to arrive',
  }),
)

const idleTimeouts = {
  "a node's 400": nodeTimeout,
  "a proxy's 400": errorResponse('400 Bad Request', 'text/html', 'Bad request'),
  "a proxy's 408": errorResponse('408 Request Timeout', 'text/html', 'Request timeout'),
}

async function useGateways(scene: Scene, count: number): Promise<readonly TlsGateway[]> {
  const gateways = [scene.gateway]
  while (gateways.length < count) gateways.push(await scene.addGateway())
  scene.variables['HOLDFAST_ENDPOINTS'] = gateways.map(({ origin }) => origin).join()
  return gateways
}

/** A client may ignore a failed release, so only the node can tell. */
async function assertReleased(scene: Scene): Promise<void> {
  const { holders } = await scene.callNode<{ holders: unknown[] }>(`/v1/locks/${encodeURIComponent(scene.lock)}`)
  assert.deepEqual(holders, [], 'the lock is still held')
}

async function acquireAnother(scene: Scene, name: string): Promise<void> {
  const channel = await scene.start({ lock: `${scene.lock}/${name}`, ttlMs: longTtlMs })
  const report = await channel.next()
  assert.equal(report.report, 'started', `a lock was not acquired: ${JSON.stringify(report)}`)
}

/** Makes every read of the file wait, with a Linux file lease. Returns the function that ends the wait. */
async function blockReads(path: string): Promise<() => void> {
  const program = `
    my ($F_SETLEASE, $F_WRLCK) = (1024, 1);
    $SIG{IO} = 'IGNORE';
    open(my $file, '<', $ARGV[0]) or die $!;
    fcntl($file, $F_SETLEASE, $F_WRLCK) or die $!;
    syswrite(STDOUT, 'leased');
    <STDIN>;`
  const child = spawnForTest('perl', ['-e', program, path], {})
  const [output] = await Promise.race([once(child.stdout, 'data'), once(child.stderr, 'data')])
  assert.equal(String(output), 'leased')
  return () => child.stdin.end()
}

const busyHolders: Cases = {
  async 'keeps its lock through a reconnection while its work is busy'(scene) {
    const gateways = await useGateways(scene, 3)
    const busyMs = 17_000
    await scene.acquire({ ttlMs: 15_000, busyMs })
    for (const gateway of gateways) gateway.disconnect()
    await sleep(busyMs)
    await scene.release()
  },
  async 'keeps its lock if it is paused for a quarter of the TTL during a handshake'(scene) {
    const { gateway } = scene
    await scene.acquire({ ttlMs })
    gateway.handshakes.nextDelayMs = () => (gateway.handshakes.arrivals.length === 0 ? 200 : 0)
    gateway.disconnect()
    await until('the client reconnects', async () => gateway.handshakes.arrivals.length > 0)
    await scene.whileStopped(() => sleep(ttlMs / 4))
    await scene.awaitRenewal()
    await scene.release()
  },
}

const handshakes: Cases = {
  async 'keeps its lock although each handshake outlasts an attempt'(scene) {
    await scene.acquire({ ttlMs })
    scene.gateway.handshakes.nextDelayMs = () => 3000
    await scene.renew()
    await scene.release()
  },
}

/** The driver runs these alone, because several processes that start at once can use up a call's whole timeout. */
export const shortTimeoutCases: Cases = {
  async 'leaves an endpoint whose handshakes hang'(scene) {
    let frozen: TlsGateway | undefined
    for (const gateway of await useGateways(scene, 2))
      gateway.handshakes.nextDelayMs = () => ((frozen ??= gateway) === gateway ? Infinity : 0)
    await scene.acquire({ timeoutMs: 4000 })
  },
  async 'retries a call with a short timeout on new connections while handshakes hang'(scene) {
    const { handshakes } = scene.gateway
    handshakes.nextDelayMs = () => Infinity
    const call = await scene.start({ timeoutMs: 1000 })
    await call.next()
    assert(handshakes.arrivals.length >= 3, `the call ended after ${handshakes.arrivals.length} handshakes`)
  },
}

const rotation: Cases = {
  async 'tries every endpoint before it times out at any of them a third time'(scene) {
    const gateways = await useGateways(scene, 3)
    const acquires = new Map<TlsGateway, number>()
    let mostTimeouts = 0
    for (const gateway of gateways) {
      gateway.forwardsUpgrades = false
      // No acquire gets a response until the client has sent one to the last endpoint.
      gateway.ignores = (path) => {
        if (!path.endsWith('/acquire')) return false
        const count = (acquires.get(gateway) ?? 0) + 1
        acquires.set(gateway, count)
        if (acquires.size === gateways.length) return false
        mostTimeouts = Math.max(mostTimeouts, count)
        return true
      }
    }
    await scene.acquire({ ttlMs: longTtlMs, timeoutMs: 60_000 })
    assert(mostTimeouts <= 2, `the call timed out ${mostTimeouts} times at one endpoint`)
  },
}

function idleTimeoutCases([name, response]: [string, string]): Cases {
  return {
    async [`ignores ${name} that reached an idle connection while it was stopped`](scene) {
      scene.gateway.forwardsUpgrades = false
      await scene.acquire({ ttlMs: longTtlMs })
      await scene.whileStopped(async () => {
        scene.endWork()
        scene.gateway.closeConnectionsWith(response)
      })
      await scene.awaitRelease()
      await assertReleased(scene)
    },
    async [`ignores ${name} that crosses its request on an idle connection`](scene) {
      const { gateway } = scene
      gateway.forwardsUpgrades = false
      await scene.acquire({ ttlMs: longTtlMs })
      const idle = new Set(gateway.secureSockets)
      gateway.intercept = (socket) => (idle.has(socket) ? response : null)
      await scene.release()
      await assertReleased(scene)
    },
  }
}

const newConnections: Cases = {
  async "ignores a node's 400 that crosses its first request on a new connection"(scene) {
    const responses = [nodeTimeout]
    scene.gateway.forwardsUpgrades = false
    scene.gateway.intercept = () => responses.shift() ?? null
    await scene.acquire()
  },
  async 'reports a 400 that every connection closes with'(scene) {
    const rejection = nodeTimeout.replace('the request took too long to arrive', 'this field is unknown to this node.')
    scene.gateway.forwardsUpgrades = false
    scene.gateway.intercept = () => rejection
    await scene.fails(/this field is unknown/)
    assert(scene.gateway.requests < 10, `the client sent ${scene.gateway.requests} requests`)
  },
}

function slowKeyFileCase(code: 'unauthenticated' | 'forbidden'): Cases {
  const [oldKey, newKey] = ['1', '2'].map((digit) => `hf_${digit.repeat(12)}_${secret.repeat(4)}`)
  return {
    async [`outlasts the denial ${code} while it reads a new key slowly`](scene) {
      scene.write('KEY', `${oldKey}\n`)
      await scene.acquire({ ttlMs: longTtlMs })
      const rotated = scene.save(`${newKey}\n`)
      const unblock = await blockReads(rotated)
      scene.link('KEY', rotated)
      scene.gateway.denials.set(`Bearer ${oldKey}`, code)
      scene.gateway.disconnect()
      const calls = ['a', 'b', 'c'].map((name) => acquireAnother(scene, name))
      await Promise.all([...calls, scene.release(), sleep(3000).then(unblock)])
      await assertReleased(scene)
    },
  }
}

export const reconnectionCases: Cases = Object.assign(
  {},
  busyHolders,
  handshakes,
  shortTimeoutCases,
  rotation,
  slowKeyFileCase('unauthenticated'),
  slowKeyFileCase('forbidden'),
  ...Object.entries(idleTimeouts).map(idleTimeoutCases),
  newConnections,
)
