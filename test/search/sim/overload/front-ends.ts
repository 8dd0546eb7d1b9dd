// The client ports of the nodes in the overload simulation. As in a real process, HTTP and Redis share one service, and
// with it the time slice and the quotas.
import { PassThrough } from 'node:stream'
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { buildServer } from '../../../../src/http/server.ts'
import type { Clock } from '../../../../src/redis/clock.ts'
import { Sandbox } from '../../../../src/redis/scripts/sandbox.ts'
import { RedisServer } from '../../../../src/redis/server.ts'
import { Service } from '../../../../src/service/service.ts'
import { createLog } from '../../../../src/telemetry/log.ts'
import type { Keyring } from '../../../../src/testing/keyring.ts'
import type { HttpServers } from '../../../../src/testing/member.ts'
import { MemberProcess } from '../../../../src/testing/member-process.ts'
import { createSeededRandom } from '../../../../src/testing/random.ts'
import type { Time } from '../../../../src/testing/time.ts'
import type { Processor } from '../liveness/processor.ts'
import type { Endpoint } from '../redis/wire.ts'
import { precondition } from '../../../support/harness-error.ts'

/** It is shared because it takes long to load. */
const sandbox = new Sandbox()
/** An identity at its quota leaves a tenth of these, which is enough for the bursts. */
const clientsMax = 8000

export class FrontEnds {
  readonly #keyring: Keyring | undefined
  readonly #nodes = new Map<NodeId, { readonly service: Service; readonly time: Time }>()

  /** Without a keyring, access control is off. */
  constructor(keyring: Keyring | undefined) {
    this.#keyring = keyring
  }

  readonly serversOf = ({ process: time, loop }: Processor): HttpServers => ({
    take: (node) => {
      const service = new Service(node, {
        log: createLog(node.setup.self, 'silent'),
        access: this.#keyring?.access,
        after: (delayMs, fire) => void time.setTimer(delayMs, fire),
        wallClock: () => time.now(),
        loop,
        clientsMax,
      })
      this.#nodes.set(node.setup.self, { service, time })
      return buildServer(service, { allowedOrigins: [] })
    },
    giveBack: (app) => app.close(),
  })

  openRedisPort(id: NodeId): Endpoint {
    const node = this.#nodes.get(id)
    precondition(node !== undefined, () => `${id} has a service`)
    const { service, time } = node
    const process = new MemberProcess({ id, time, chance: createSeededRandom(0) })
    const clock: Clock = {
      now: () => time.now(),
      setTimer: (delayMs, fire) => process.setTimer(delayMs, fire),
      defer: (run) => void process.setTimer(1, run),
    }
    const server = new RedisServer(service, { clock })
    return { party: time, wires: new Set(), accept: server.acceptLocks(sandbox), isReachable: true }
  }

  /** Opens idle connections until the identity of the access key has reached its quota at every node. */
  fillConnectionQuota(accessKey: string): void {
    for (const { service } of this.#nodes.values()) {
      service.authorizer.identify(`Bearer ${accessKey}`, null, (caller) => {
        let socket: PassThrough
        do {
          socket = new PassThrough()
          assert(service.connections.add(socket), 'the quota is reached before the node is full')
        } while (service.connections.assign(socket, caller) === null)
      })
    }
  }
}
