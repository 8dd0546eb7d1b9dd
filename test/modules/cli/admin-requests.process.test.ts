// Tests which endpoints get an administrative request. The CLI picks one at random, so most of the mocks are wrong choices.
import t from 'tap'
import type { Test } from 'tap'
import { clusterStatus } from '../../support/cluster-status.ts'
import { environmentFor, holdfast } from '../../support/processes/command-line.ts'
import { problem, startMockNode } from '../../support/processes/mock-node.ts'

function startNode(t: Test, self: string, leader: string | null): Promise<string> {
  const view = clusterStatus({ self, leader })
  // A node without a leader holds the request for about as long as the CLI waits for it.
  const change =
    leader === null ? problem(503, 'outcome_unknown') : { status: 200, body: { voters: ['n1', 'n2', 'n3'] } }
  return startMockNode(t, { cluster: { status: 200, body: view }, move: change, replace: change })
}

t.test('a change of a member is not sent to an endpoint that has no leader until the change is made', async (t) => {
  const cutOff = await Promise.all(Array.from({ length: 15 }, () => startNode(t, 'n3', null)))
  const environment = environmentFor(...cutOff, await startNode(t, 'n2', 'n1'))
  t.match(await holdfast(t, ['members', 'move', 'n3', '127.0.0.1:1'], environment), { code: 0, out: /^moved n3/ })
  t.match(await holdfast(t, ['replace-disk', 'n3', 'a'.repeat(32)], environment), { code: 0, out: /^registered/ })
})
