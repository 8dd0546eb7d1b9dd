// Tests that a number in metadata is either returned with its value or rejected, in every call and on both transports.
import t from 'tap'
import { acquire, get, isProblem, openSession, post, tokenOf } from '../../support/http/calling.ts'
import { startOneMember } from '../../support/http/one-member.ts'
import { LineClient } from './mux/line-client.ts'

const { app, ...member } = await startOneMember()
t.teardown(() => member[Symbol.asyncDispose]())

const integers = ['1234567890123456789', '-9007199254740993', '9007199254740992']
const fractions = ['0.1234567890123456789', '1799152418.123456789', '9007199254740993.0', '1.234567890123456789E18']
const inexact = [...integers, ...fractions, '1e-400', '-1e400']

t.test('every call rejects metadata with a number that would be rounded, on both transports', async (t) => {
  const client = await LineClient.to(t, app)
  const token = tokenOf(await acquire(app, 'held', { ttlMs: 600_000 }))
  const calls = {
    '/v1/locks/free/acquire': '',
    '/v1/locks/acquire': `"session":"${await openSession(app)}","locks":["free","other"],`,
    '/v1/locks/held/proclaim': `"token":${token},`,
    '/v1/sessions': '',
  }
  let id = 0
  for (const [path, fields] of Object.entries(calls))
    for (const number of inexact) {
      const body = `{${fields}"metadata":{"quote":"\\"","ids":[1, ${number}]}}`
      isProblem(t, await post(app, path, body), 'invalid_request', { field: 'metadata', detail: /as a string/ })
      client.send(`{"id":${++id},"method":"POST","path":"${path}","body":${body}}`)
      t.match(await client.answer(id), { status: 400, body: { field: 'metadata' } }, `${path} ${number}`)
    }
  t.same((await get(app, '/v1/locks/free')).body['holders'], [])
})

t.test('numbers that keep their value are accepted, and so are any digits in a string', async (t) => {
  const numbers =
    '9007199254740991,-0.0,1.50,0.30000000000000004,1799152418.1234567,6.02E23,5e-324,100.000000000000000000'
  const metadata = `{"numbers":[${numbers}],"1234567890123456789":"\\\\\\" 1234567890123456789"}`
  tokenOf(await post(app, '/v1/locks/exact/acquire', `{"metadata":${metadata}}`))
  t.match((await get(app, '/v1/locks/exact')).text, JSON.stringify(JSON.parse(metadata)))
})
