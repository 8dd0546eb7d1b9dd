// Runs the program of the page on migrating that belongs to no language's own client.
import t from 'tap'
import { printedCode } from '../../support/docs/printed.ts'
import { callCluster, lockUrl } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { startScript } from './curl-program.ts'

const page = 'docs/reference/migrating.md'
const { url } = (await ProcessCluster.start(t, 1)).node('n1')

t.test("Consul's loop leads on every tick, and a standby takes over when the leader's lock is broken", async (t) => {
  const printed = printedCode({ page, heading: 'A leader loop over HTTP', language: 'sh' })
  const script = printed.replace('http://127.0.0.1:7101', url)
  const leader = startScript(t, script)
  await until('it leads three times with one token', async () =>
    /(leading with token \d+\n)\1\1/.test(leader.output.out),
  )
  const standby = startScript(t, script)
  await until('the second process stands by', async () => standby.output.out.includes('standing by'))
  t.notMatch(standby.output.out, /leading/)

  await callCluster(lockUrl(url, 'leader', 'break'), { body: {} })
  t.equal((await leader.ended).code, 1)
  await until('the standby leads', async () => standby.output.out.includes('leading with token'))
})
