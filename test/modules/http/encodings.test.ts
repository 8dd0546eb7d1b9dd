// A request that is compressed, or whose path is not percent-encoded, gets an error that names that cause and no other.
import { buffer } from 'node:stream/consumers'
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from 'node:zlib'
import t from 'tap'
import { ask, isProblem, lockPath } from '../../support/http/calling.ts'
import type { Answer } from '../../support/http/calling.ts'
import { startOneMember } from '../../support/http/one-member.ts'
import { connectTo, listen, open, parseAnswer } from '../../support/http/raw-connection.ts'

const member = await startOneMember()
const { app } = member
t.teardown(() => member[Symbol.asyncDispose]())
const send = await connectTo(app)

const json = '{"ttlMs": 30000}'

function acquireWith(body: string | Buffer, encoding?: string, lock = 'report'): Promise<Answer> {
  const headers = encoding === undefined ? {} : { 'content-encoding': encoding }
  return ask(app, { method: 'POST', url: lockPath(lock, 'acquire'), body, headers })
}

t.test('the error for a compressed body names the compression', async (t) => {
  const bodies: readonly (readonly [encoding: string | undefined, body: Buffer])[] = [
    ['gzip', gzipSync(json)],
    ['X-GZIP', gzipSync(json)],
    [undefined, gzipSync(json)],
    ['deflate', deflateSync(json)],
    ['deflate', deflateRawSync(json)],
    ['br', brotliCompressSync(json)],
    ['deflate, br', brotliCompressSync(deflateSync(json))],
    ['zstd', Buffer.from('28b52ffd00581100007b7d', 'hex')],
    // A stored block of Brotli can be valid UTF-8.
    ['br', Buffer.from('\x10\x00\x10{}\x03')],
  ]
  for (const [encoding, body] of bodies) {
    const detail = 'body: is compressed; send it uncompressed, without Content-Encoding'
    isProblem(t, await acquireWith(body, encoding), 'invalid_request', { field: 'body', detail })
  }
})

t.test('plain JSON is accepted, whatever its Content-Encoding says', async (t) => {
  for (const encoding of ['gzip', 'identity', 'UTF-8', '']) {
    const { status, text } = await acquireWith(json, encoding, `labeled-${encoding}`)
    t.equal(status, 200, text)
  }
  t.equal((await acquireWith('', 'gzip', 'empty')).status, 200)
})

t.test('a body that is not compressed keeps its own error, whatever its Content-Encoding says', async (t) => {
  const latin1 = Buffer.from('{"owner": "é"}', 'latin1')
  t.match((await acquireWith('{"ttlMs":\n', 'gzip')).body, { detail: 'body: is not valid JSON' })
  t.match((await acquireWith('[]', 'gzip')).body, { detail: 'body: is not a JSON object' })
  for (const encoding of [undefined, 'identity', 'ISO-8859-1'])
    t.match((await acquireWith(latin1, encoding)).body, { detail: 'body: is not valid UTF-8' })
})

t.test('the error for an unencoded character in a path or query names percent-encoding', async (t) => {
  const names = ['café', '日本', 'daily report', 'a  b', 'a Report', 'a HTTP', 'a\tb', 'a\x7fb']
  const lines = names.flatMap((name) => [
    `POST /v1/locks/${name}/acquire HTTP/1.1`,
    `GET /v1/locks?prefix=${name} HTTP/1.0`,
  ])
  for (const line of lines) isProblem(t, await send(line), 'invalid_request', { detail: /not percent-encoded/ })
})

t.test('percent-encoding is also named if the request line arrives in parts', async (t) => {
  const socket = await open(await listen(app))
  socket.write('POST /v1/locks/café')
  isProblem(t, parseAnswer(await buffer(socket)), 'invalid_request', { detail: /not percent-encoded/ })
})

t.test('other malformed requests are not blamed on percent-encoding', async (t) => {
  const requests = [
    'GET key',
    'GET v1/locks HTTP/1.1',
    'GET /v1/locks HTTP/3.0',
    'GET /v1/locks FTP/1.1',
    'SET a b HTTP/1.1',
    'GET /v1/locks HTTP/1.1\r\nbad header: é HTTP/1.1',
  ]
  for (const request of requests)
    isProblem(t, await send(request), 'invalid_request', { detail: 'this is not HTTP/1.1' })
})

t.test('the error for a name that is cut off by "?" or "#" names percent-encoding', async (t) => {
  for (const name of ['ready?', 'build#7'])
    isProblem(t, await send(`POST /v1/locks/${name}/acquire HTTP/1.1`), 'method_not_allowed', { detail: /%3F.*%23/ })
  isProblem(t, await send('POST /v1/locks/a?ttlMs=1 HTTP/1.1'), 'method_not_allowed', { detail: /to acquire a lock/ })
})

t.test('printable characters that need no encoding to be understood are accepted', async (t) => {
  const lock = 'a"<>{}|^`[]'
  t.match(await send(`POST /v1/locks/${lock}/acquire HTTP/1.1`), { status: 200, body: { lock } })
})
