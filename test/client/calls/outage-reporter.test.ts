import t from 'tap'
import { Operations } from '../../../src/client/calls/operations.ts'
import { resolveOptions } from '../../../src/client/shared/options.ts'
import type { Trouble } from '../../../src/client/shared/types.ts'
import { problem, VirtualEnvironment } from '../../support/client/virtual-environment.ts'

t.test('a client reports an outage after 3 s, long before its calls fail, and reports the recovery', async (t) => {
  for (const fault of [{ fails: 'refused' }, 'silence', problem(503, 'no_leader')] as const) {
    const troubles: (Trouble & { readonly atMs: number })[] = []
    const world = new VirtualEnvironment(({ atMs }) =>
      atMs < 20_000 ? fault : { status: 200, body: { lock: 'x', token: 5 } },
    )
    const onTrouble = (trouble: Trouble): void => void troubles.push({ ...trouble, atMs: world.nowMs })
    const options = resolveOptions({ endpoints: ['http://a:1', 'http://b:1'], timeoutMs: 60_000, onTrouble })
    await world.run(new Operations({ environment: world, options }).release({ lock: 'x', token: 5 }))
    t.match(troubles, [{ kind: 'unreachable', message: /http:\/\/[ab]:1: / }, { kind: 'recovered' }])
    t.ok((troubles[0]?.atMs ?? 0) <= 9000, `${troubles[0]?.atMs}`)
  }
})
