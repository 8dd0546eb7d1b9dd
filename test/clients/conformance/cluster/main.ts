// Runs the cluster cells against any client. ../README.md has the command line.
import { parseArgs } from 'node:util'
import t from 'tap'
import { routes } from './deployment.ts'
import { runClusterCells } from './driver.ts'

const { values, positionals: command } = parseArgs({
  options: { grep: { type: 'string', default: '.' }, route: { type: 'string' } },
  allowPositionals: true,
})
if (command.length === 0) throw new Error('name the command of an adapter; see test/clients/conformance/README.md')
const selected = routes.filter((route) => route === (values.route ?? route))
if (selected.length === 0) throw new Error(`--route must be one of ${routes.join(', ')}`)
t.setTimeout(1_800_000)
void t.test(command.join(' '), { timeout: 1_800_000 }, async (t) => {
  await runClusterCells(t, { command, select: new RegExp(values.grep), routes: selected })
})
