// Two new clusters, which issue the same tokens and session IDs, and one address that leads to the first until a test
// replaces it with the second.
import type { Test } from 'tap'
import { startOneMember } from '../http/one-member.ts'
import { listen } from '../http/raw-connection.ts'
import { LossyProxy } from '../proxies/lossy-proxy.ts'

export async function startReplacedCluster(t: Test) {
  const [former, current] = await Promise.all([startOneMember(), startOneMember()])
  t.teardown(() => Promise.all([former, current].map((member) => member[Symbol.asyncDispose]())))
  const proxy = await LossyProxy.start(t, await listen(former.app))
  const port = await listen(current.app)
  return {
    url: proxy.url,
    currentUrl: `http://127.0.0.1:${port}`,
    former: former.app,
    current: current.app,
    replace: () => proxy.moveTo(port),
  }
}
