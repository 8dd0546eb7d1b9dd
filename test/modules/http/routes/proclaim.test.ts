import t from 'tap'
import { acquire, get, isProblem, lockPath, post, tokenOf } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

t.test('a holder replaces its metadata, and a rejected call leaves it unchanged', async (t) => {
  await using member = await startOneMember()
  const { app } = member
  const token = tokenOf(await acquire(app, 'x', { metadata: { old: true } }))
  const proclaim = (body: object) => post(app, lockPath('x', 'proclaim'), { token, metadata: {}, ...body })
  t.same((await proclaim({ metadata: { value: 'é' }, revision: 5 })).body, { lock: 'x', token, revision: 5 })

  isProblem(t, await proclaim({ revision: 4 }), 'revision_stale', { revision: 5 })
  isProblem(t, await proclaim({ token: token + 1 }), 'token_stale')
  for (const metadata of [{ value: 'é'.repeat(2048) }, 'text', [], null, undefined])
    isProblem(t, await proclaim({ metadata }), 'invalid_request', { field: 'metadata' })
  for (const revision of [0, 1.5, 2 ** 53, '6'])
    isProblem(t, await proclaim({ revision }), 'invalid_request', { field: 'revision' })
  isProblem(t, await proclaim({ metadata: { value: 'x'.repeat(100_000) } }), 'too_large')
  t.match((await get(app, '/v1/locks/x')).text, '"metadata":{"value":"é"}')
})
