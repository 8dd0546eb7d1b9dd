// Tests how a node serves the console. Its content is tested in a real browser (test/modules/console).
import t from 'tap'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../../support/checkout.ts'
import { ask, get, isProblem } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const browser = { accept: 'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8' }

t.test('browsers get the console at /, and other clients get not_found', async (t) => {
  const { app, [Symbol.asyncDispose]: stop } = await startOneMember()
  t.teardown(stop)
  const page = await ask(app, { method: 'GET', url: '/', headers: browser })
  t.equal(page.status, 200)
  t.match(page.headers, { 'content-type': 'text/html; charset=utf-8', vary: 'accept' })
  for (const headers of [{}, { accept: '*/*' }, { accept: 'application/json' }])
    isProblem(t, await ask(app, { method: 'GET', url: '/', headers }), 'not_found', { detail: /\/docs/ })
})

t.test('every console file is served with a strict content security policy and an ETag', async (t) => {
  const { app, [Symbol.asyncDispose]: stop } = await startOneMember()
  t.teardown(stop)
  const page = await ask(app, { method: 'GET', url: '/', headers: browser })
  const links = [...page.text.matchAll(/(?:href|src)="([^"]+)"/g)].map(([, link = '']) => `/${link}`)
  const modules = readdirSync(join(root, 'src/console')).filter((name) => name.endsWith('.js'))
  for (const url of new Set([...links, ...modules.map((name) => `/console/${name}`)])) {
    const { status, headers, text } = await get(app, url)
    t.equal(status, 200, url)
    t.notMatch(text, /^(import|export) .* from '[^.]/m, 'a browser can resolve every import')
    t.match(headers['content-security-policy'], /^default-src 'none'; script-src 'self';/)
    const again = { 'if-none-match': String(headers['etag']) }
    t.equal((await ask(app, { method: 'GET', url, headers: again })).status, 304)
  }
  for (const other of ['tsconfig.json', 'answers.d.ts', '..%2Fids.ts', ''])
    t.equal((await get(app, `/console/${other}`)).status, 404)
})
