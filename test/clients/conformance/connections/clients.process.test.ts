// Runs a few connection cases. The release tests beside this file run the whole table.
import t from 'tap'
import { startTestbed } from '../driver.ts'
import { runConnectionCases, shortSelection } from './driver.ts'
import { ownSubjects } from './subjects.ts'

t.setTimeout(300_000)

const testbed = await startTestbed(t)
const { node, cli, blocking } = ownSubjects()
const subjects = [node, cli, blocking]
t.jobs = subjects.length
for (const subject of subjects)
  void t.test(subject.name, (t) => runConnectionCases(t, testbed, { ...subject, select: shortSelection }))
