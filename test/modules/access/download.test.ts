// Tests how a download reads `HTTPS_PROXY`. download.process.test.ts uses a real proxy.
import { once } from 'node:events'
import { createServer, setGlobalProxyFromEnv } from 'node:http'
import { brotliCompressSync, deflateSync, gzipSync } from 'node:zlib'
import t from 'tap'
import { download } from '../../../src/access/download.ts'

const issuer = createServer(({ url }, response) => {
  if (url === '/moved') response.writeHead(302, { location: '/' })
  response.end('["keys"]')
}).listen(0, '127.0.0.1')
await once(issuer, 'listening')
t.teardown(() => issuer.close())
const host = `127.0.0.1:${Object(issuer.address()).port}`

t.test('a part of the credentials is never taken for the host of the proxy, or quoted in an error', async (t) => {
  for (const credentials of [
    `${host}/secret`,
    `${host}#secret`,
    `${host}\\ann:secret`,
    'ann:50%secret',
    'ann:a/secret',
  ]) {
    process.env['https_proxy'] = `http://${credentials}@${host}`
    await t.rejects(download(`https://${host}/`), { message: /^HTTPS_PROXY must be an http or https URL(?!.*secret)/ })
  }
})

t.test('a download from loopback without TLS never uses the proxy', async (t) => {
  process.env['https_proxy'] = 'not a URL'
  t.equal(await download(`http://${host}/`), '["keys"]')
})

t.test('a direct download ignores the global proxy that NODE_USE_ENV_PROXY sets', async (t) => {
  delete process.env['https_proxy']
  const proxy = createServer((_, response) => response.end('["forged"]')).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  t.teardown(() => proxy.close().closeAllConnections())
  t.teardown(setGlobalProxyFromEnv({ HTTP_PROXY: `http://127.0.0.1:${Object(proxy.address()).port}` }))
  t.equal(await download(`http://${host}/`), '["keys"]')
})

t.test('a download follows no redirect', async (t) => {
  await t.rejects(download(`http://${host}/moved`), { message: /status 302/ })
})

t.test('a document that is stored compressed, as in an object store, is decoded', async (t) => {
  const encoders = { gzip: gzipSync, deflate: deflateSync, br: brotliCompressSync }
  for (const [encoding, encode] of Object.entries(encoders)) {
    const store = createServer((_, response) =>
      response.setHeader('content-encoding', encoding).end(encode('["keys"]')),
    )
    await once(store.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => store.close())
    t.equal(await download(`http://127.0.0.1:${Object(store.address()).port}/`), '["keys"]', encoding)
  }
})
