// Runs every connection case on the oldest and the newest runtimes, and the scenario behind nginx.
import t from 'tap'
import { startTestbed } from '../driver.ts'
import { runConnectionCases } from './driver.ts'
import { runBehindNginx } from './nginx.ts'
import { subjectsOn } from './subjects.ts'

t.setTimeout(1_800_000)
const timeout = 600_000

for (const age of ['oldest', 'newest'] as const)
  for (const subject of subjectsOn(age))
    void t.test(`${subject.name} passes every case on the ${age} runtime`, { timeout }, async (t) =>
      runConnectionCases(t, await startTestbed(t), subject),
    )

t.test('the clients outlast a leader kill and a new certificate behind nginx', { timeout }, (t) =>
  runBehindNginx(t, subjectsOn('oldest')),
)
