// Lets the CLI's commands call the running nodes of a local cluster. The port of a stopped node may now belong to another
// program or cluster. The members still advertise its address, so a shorter list of endpoints would not be enough.
import { showStatus } from '../../cli/commands/status.ts'
import { Cluster } from '../../cli/common/connection.ts'
import type { ConnectionFlags } from '../../cli/common/flags.ts'
import { writeOut } from '../../cli/output/output.ts'
import { ExchangeError } from '../../client/internal.ts'
import type { Environment } from '../../client/internal.ts'
import { endpointsOf, urlOf } from './layout.ts'
import type { Layout } from './layout.ts'
import { runningNodes } from './ownership.ts'
import { describeSplit } from './split.ts'

const timeoutMs = 10_000

export async function connectAsAdmin(layout: Layout): Promise<Cluster> {
  const running = await runningNodes(layout)
  const stopped = layout.nodes.filter((node) => !running.includes(node)).map((node) => urlOf(layout, node))
  return new RunningNodes({ endpoints: endpointsOf(layout), timeout: timeoutMs, json: false }, stopped)
}

/** Prints what `holdfast status` prints, and the split. Fails as that command does. */
export async function printStatus(layout: Layout): Promise<void> {
  await using cluster = await connectAsAdmin(layout)
  try {
    await showStatus(cluster, { strict: false })
  } finally {
    const split = describeSplit(layout)
    if (split !== null) writeOut(`${split}\n`)
  }
}

class RunningNodes extends Cluster {
  readonly #stopped: readonly string[]

  constructor(flags: ConnectionFlags, stopped: readonly string[]) {
    super(flags)
    this.#stopped = stopped
  }

  override get environment(): Environment {
    return withoutStoppedNodes(super.environment, this.#stopped)
  }

  override openSeparately(endpoints = this.flags.endpoints): Cluster {
    return new RunningNodes({ ...this.flags, endpoints }, this.#stopped)
  }
}

/** Returns an environment in which requests to these endpoints fail like refused connections, without being sent. */
export function withoutStoppedNodes(environment: Environment, stopped: readonly string[]): Environment {
  return {
    ...environment,
    exchange(request) {
      if (!stopped.includes(request.endpoint)) return environment.exchange(request)
      return Promise.reject(new ExchangeError('refused', 'the node is not running', { mayBeDone: false }))
    },
  }
}
