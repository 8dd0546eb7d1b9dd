// Sets up `Operations` in virtual time, with three endpoints whose responses the test scripts.
import { Operations } from '../../../../src/client/calls/operations.ts'
import { resolveOptions } from '../../../../src/client/settings/options.ts'
import type { ClientOptions } from '../../../../src/client/types/locks.ts'
import { VirtualEnvironment } from '../../../support/client/virtual-environment.ts'
import type { ScriptedResult, SentRequest } from '../../../support/client/virtual-environment.ts'

export const a = 'http://a:7101'
export const b = 'http://b:7101'
export const c = 'http://c:7101'
export const endpoints = [a, b, c]
export const released = { status: 200, body: { lock: 'x', token: 5, released: true } }
export const heldGrant = { lock: 'x', token: 5 }

export const onTrouble = (): void => {}

export function start(
  answer: (request: SentRequest, count: number) => ScriptedResult,
  options: Partial<ClientOptions> = {},
) {
  const world = new VirtualEnvironment(answer)
  world.randomValues = [0]
  const operations = new Operations({
    environment: world,
    options: resolveOptions({ endpoints, onTrouble, ...options }),
  })
  world.randomValues = [0.5]
  return { world, operations }
}

export const endpointsTried = ({ sent }: VirtualEnvironment) =>
  sent.filter(({ path }) => path !== '/readyz').map(({ endpoint }) => endpoint)
