// Fuzzes the router of multiplexed connections against Fastify's, which routes the same calls over plain HTTP.
import t from 'tap'
import { isDeepStrictEqual } from 'node:util'
import { findRoute } from '../../../../src/http/mux/router.ts'
import { routes } from '../../../../src/http/routes.ts'
import { fc } from '../../../support/fast-check.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const { app, ...member } = await startOneMember()
t.teardown(() => member[Symbol.asyncDispose]())

const textOf = (...parts: string[]) => fc.array(fc.constantFrom(...parts), { maxLength: 4 }).map((all) => all.join(''))
const name = textOf('a', 'acquire', 'renew', '%2F', '%25', '%C3%A9', '%C3', '%', 'é', '+', ' ', ';', ':', '.', '\n')
const query = fc.oneof(
  fc.constant(''),
  textOf('a', '=', '&', 'a=b', '%2F', '+', '?', 'é').map((text) => `?${text}`),
)

t.test('a call has the same operation, parameters and query as over HTTP', async (t) => {
  const multiplexed = routes.filter(({ operation }) => !('run' in operation) && !('isLong' in operation))
  await fc.assert(
    fc.property(fc.constantFrom(...multiplexed), name, name, query, (route, first, second, query) => {
      const names = [first, second]
      const url = route.path.replaceAll(/:\w+/g, () => names.shift() ?? '') + query
      // Over HTTP this gets status 405. A multiplexed call names a session that never exists.
      fc.pre(route.path !== '/v1/sessions/:session' || first !== 'renew')
      const found = findRoute(route.method, url)
      const expected = app.findRoute({ method: route.method, url })
      // For an invalid encoding, Fastify returns its error handler, which has no query.
      if (expected?.searchParams === undefined) return found === null
      const plain = (...objects: (object | undefined)[]) => objects.map((object) => ({ ...object }))
      return (
        found?.route === route &&
        isDeepStrictEqual(plain(found.params, found.query), plain(expected.params, expected.searchParams))
      )
    }),
    { numRuns: 3000 },
  )
  t.pass()
})

t.test('unknown paths and operations that are not multiplexed have no route', async (t) => {
  t.equal(findRoute('POST', '/v1/locks/a/b/acquire'), null)
  t.equal(findRoute('POST', '/v1/locks/a/acquire/'), null)
  t.equal(findRoute('POST', '/v1/locks/a/release#x'), null)
  t.equal(findRoute('PUT', '/v1/locks/a/acquire'), null)
  t.equal(findRoute('GET', '/v1/backup'), null)
})

t.test('no parameter of a long query is dropped', async (t) => {
  t.same(findRoute('DELETE', `/v1/jobs/j?${'&'.repeat(2000)}run=r`)?.query, { run: 'r' })
})
