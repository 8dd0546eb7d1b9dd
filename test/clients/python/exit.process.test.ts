// Tests what happens to the locks of a Python program that exits without closing its client, or is interrupted.
import t from 'tap'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { testExit, testExitOfAsyncio } from './exit-cases.ts'

t.setTimeout(300_000)
t.jobs = 3

const { url } = (await ProcessCluster.start(t, 1)).node('n1')

const subject = { name: 'plain', title: 'plain Python', url }
testExit(t, subject)
testExitOfAsyncio(t, subject)
