// Runs every connection case with the Node.js client and the CLI, and the scenario behind nginx with all subjects.
import t from 'tap'
import { startTestbed } from '../driver.ts'
import { runConnectionCases } from './driver.ts'
import { runBehindNginx } from './nginx.ts'
import { ownSubjects } from './subjects.ts'

t.setTimeout(1_800_000)
const timeout = 600_000

const subjects = ownSubjects()

for (const subject of [subjects.node, subjects.cli])
  void t.test(`${subject.name} passes every case`, { timeout }, async (t) =>
    runConnectionCases(t, await startTestbed(t), subject),
  )

t.test('the clients outlast a leader kill and a new certificate behind nginx', { timeout }, (t) =>
  runBehindNginx(t, Object.values(subjects)),
)
