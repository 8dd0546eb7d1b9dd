// Runs every connection case with both interfaces of the Python client.
import t from 'tap'
import { startTestbed } from '../driver.ts'
import { runConnectionCases } from './driver.ts'
import { subjectsOn } from './subjects.ts'

t.setTimeout(1_800_000)
const timeout = 600_000

const oldest = subjectsOn('oldest')
const newest = subjectsOn('newest')

// Both interfaces share the transport, so one runtime is enough for asyncio.
const subjects = [
  { ...oldest.blocking, name: 'the oldest Python' },
  { ...newest.blocking, name: 'the newest Python' },
  { ...newest.asyncio, name: 'asyncio on the newest Python' },
]
for (const subject of subjects)
  void t.test(`${subject.name} passes every case`, { timeout }, async (t) =>
    runConnectionCases(t, await startTestbed(t), subject),
  )
