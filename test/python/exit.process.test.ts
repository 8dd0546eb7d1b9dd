// Tests what happens to the locks of a Python program that exits without closing its client, or is interrupted.
import t from 'tap'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { testExit, testExitOfAsyncio } from './exit-cases.ts'
import { pythons } from './python.ts'

t.setTimeout(300_000)
t.jobs = 3

const { url } = (await ProcessCluster.start(t, 1)).node('n1')

for (const [name, python] of Object.entries(pythons)) {
  const subject = { name, title: `${name} Python`, python, url }
  testExit(t, subject)
  testExitOfAsyncio(t, subject)
}
