// Runs the Go client through every connection case, and through the scenario behind nginx.
import t from 'tap'
import { runConnectionCases } from '../conformance/external/connections/driver.ts'
import { runBehindNginx } from '../conformance/external/connections/nginx.ts'
import { startTestbed } from '../conformance/external/driver.ts'
import { buildAdapter } from './go.ts'

t.setTimeout(1_800_000)
const timeout = 600_000

const subject = { name: 'Go', command: await buildAdapter(t), needsReadableCa: true }

t.test('the client passes every case', { timeout }, async (t) => runConnectionCases(t, await startTestbed(t), subject))

t.test('the client outlasts a leader kill and a new certificate behind nginx', { timeout }, (t) =>
  runBehindNginx(t, [subject]),
)
