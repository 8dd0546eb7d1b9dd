import t from 'tap'
import { isProblem } from '../../../support/http/calling.ts'
import { startGuarded } from '../../../support/http/guarded.ts'

t.test(
  'a multi-lock needs permission for each lock, and its wait reveals no lock that the reader may not read',
  async (t) => {
    const { as } = await startGuarded(t, { ann: { hold: ['open/', 'secret/'] }, bob: { hold: ['open/'] } })
    const ann = as('ann')
    const bob = as('bob')
    const locks = ['open/a', 'secret/b']
    isProblem(t, await bob.call('POST', '/v1/locks/acquire', { locks }), 'forbidden')
    const held = (await ann.call('POST', '/v1/locks/acquire', { locks })).body['locks']
    isProblem(t, await bob.call('POST', '/v1/locks/release', { locks: held }), 'forbidden')

    const waiting = { session: await ann.openSession(), waitMs: 60_000, pollMs: 0 }
    await ann.lock('acquire', 'open/a', { requestId: 'private-1', ...waiting })
    await ann.call('POST', '/v1/locks/acquire', { locks, requestId: 'private-2', ...waiting })
    for (const path of ['/v1/locks/open%2Fa', `/v1/locks/open%2Fa/requests/private-2?session=${waiting.session}`]) {
      t.match((await ann.get(path)).text, /private.*secret/)
      const { status, text } = await bob.get(path)
      t.equal(status, 200)
      t.notMatch(text, /private|secret/)
    }
  },
)
