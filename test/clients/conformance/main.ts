// Runs the conformance matrix against any client: `node test/clients/conformance/main.ts ADAPTER [ARGS]`.
import t from 'tap'
import { runMatrix, startTestbed } from './driver.ts'

const command = process.argv.slice(2)
if (command.length === 0) throw new Error('name the command of an adapter; see test/clients/conformance/README.md')
t.setTimeout(600_000)
void t.test(command.join(' '), async (t) => {
  await runMatrix(t, await startTestbed(t), { name: 'client', command })
})
