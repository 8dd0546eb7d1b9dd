// Runs a few connection cases. clients.lease.release.test.ts runs the whole table.
import t from 'tap'
import { startTestbed } from '../driver.ts'
import { runConnectionCases, shortSelection } from './driver.ts'
import { subjectsOn } from './subjects.ts'

t.setTimeout(300_000)

const testbed = await startTestbed(t)
const subjects = subjectsOn('oldest').filter(({ name }) => name !== 'asyncio')
t.jobs = subjects.length
for (const subject of subjects)
  void t.test(subject.name, (t) => runConnectionCases(t, testbed, { ...subject, select: shortSelection }))
