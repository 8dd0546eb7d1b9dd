// Checks that a documented proxy passes on each notice as it happens.
import { readFileSync } from 'node:fs'
import type { Test } from 'tap'
import { NoticeStream } from '../../support/http/notice-stream.ts'
import { sendRequest } from '../../support/proxies/proxy.ts'
import type { Proxy } from '../../support/proxies/proxy.ts'

/** Returns the stream, which is still open. */
export async function checkNotices(t: Test, proxy: Proxy): Promise<NoticeStream> {
  const { ca, clientCertificate, clientKey } = proxy.files
  const tls = { ca: readFileSync(ca), cert: readFileSync(clientCertificate), key: readFileSync(clientKey) }
  const stream = await NoticeStream.open(t, proxy.url, tls)
  await stream.first('leader')
  const path = `/v1/locks/hinted-${new URL(proxy.url).port}`
  const { token } = JSON.parse((await sendRequest(proxy, { path: `${path}/acquire`, body: { ttlMs: 600_000 } })).text)
  await sendRequest(proxy, { path: `${path}/revoke`, body: { token } })
  await t.resolves(stream.hintFor(token))
  return stream
}
