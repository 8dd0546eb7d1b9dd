// Runs the Go client through every connection case, and through the scenario behind nginx.
import { join } from 'node:path'
import t from 'tap'
import { runConnectionCases } from '../conformance/connections/driver.ts'
import { runBehindNginx } from '../conformance/connections/nginx.ts'
import { startTestbed } from '../conformance/driver.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { buildAdapter, run, withoutRaceDetector } from '../../support/toolchains/go.ts'

t.setTimeout(1_800_000)
const timeout = 600_000

const subject = { name: 'Go', command: await buildAdapter(t) }

t.test('the client passes every case without busy work', { timeout }, async (t) =>
  runConnectionCases(t, await startTestbed(t), { ...subject, select: /^(?!.*work is busy)/ }),
)

// The race detector slows down TLS until the scheduler preempts it, and each preemption costs the whole lag.
t.test('the client passes the case with busy work', { timeout }, async (t) => {
  const adapter = join(temporaryDirectory(t), 'adapter')
  await run(['go', 'build', '-o', adapter, './internal/adapter'], undefined, withoutRaceDetector)
  await runConnectionCases(t, await startTestbed(t), { ...subject, command: [adapter], select: /work is busy/ })
})

t.test('the client outlasts a leader kill and a new certificate behind nginx', { timeout }, (t) =>
  runBehindNginx(t, [subject]),
)
