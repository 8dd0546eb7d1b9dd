// Tests how a download reads `HTTPS_PROXY`. download.process.test.ts uses a real proxy.
import { once } from 'node:events'
import { createServer } from 'node:http'
import t from 'tap'
import { download } from '../../src/access/download.ts'

const issuer = createServer((_, response) => response.end('["keys"]')).listen(0, '127.0.0.1')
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
