// Runs every connection case with both interfaces of the Python client.
import t from 'tap'
import { startTestbed } from '../driver.ts'
import { runConnectionCases } from './driver.ts'
import { ownSubjects } from './subjects.ts'

t.setTimeout(1_800_000)
const timeout = 600_000

const { blocking, asyncio } = ownSubjects()

for (const subject of [blocking, asyncio])
  void t.test(`${subject.name} passes every case`, { timeout }, async (t) =>
    runConnectionCases(t, await startTestbed(t), subject),
  )
