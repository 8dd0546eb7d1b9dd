// Keeps a command away from the stopped nodes of `cluster.sh`, whose ports may now belong to another program or cluster.
// The cluster still advertises their addresses, so a shorter list of endpoints would not be enough. The variable is
// internal to that script.
import { ExchangeError } from '../../client/internal.ts'
import type { Environment } from '../../client/internal.ts'

/** Returns an environment in which requests to the stopped nodes fail like refused connections, without being sent. */
export function withoutStoppedNodes(environment: Environment): Environment {
  const stopped = process.env['HOLDFAST_STOPPED_ENDPOINTS']?.split(',')
  if (stopped === undefined) return environment
  return {
    ...environment,
    exchange(request) {
      if (!stopped.includes(request.endpoint)) return environment.exchange(request)
      return Promise.reject(new ExchangeError('refused', 'the node is not running', { mayBeDone: false }))
    },
  }
}
