// Runs the connection cases, or the scenario behind nginx, against any client. ../README.md has the command line.
import { parseArgs } from 'node:util'
import t from 'tap'
import { startTestbed } from '../driver.ts'
import { runConnectionCases } from './driver.ts'
import { runBehindNginx } from './nginx.ts'

const { values, positionals: command } = parseArgs({
  options: { grep: { type: 'string', default: '.' }, nginx: { type: 'boolean', default: false } },
  allowPositionals: true,
})
if (command.length === 0) throw new Error('name the command of an adapter; see test/clients/conformance/README.md')
const subject = { name: 'the client', command, select: new RegExp(values.grep) }
t.setTimeout(600_000)
void t.test(command.join(' '), { timeout: 600_000 }, async (t) => {
  if (values.nginx) await runBehindNginx(t, [subject])
  else await runConnectionCases(t, await startTestbed(t), subject)
})
