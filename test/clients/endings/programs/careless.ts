// A program that breaks the rules of the table of endings, to show that their checks can fail. It releases its lock under
// running work, reports a close that has not happened, and swallows its error.
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { LockClient } from 'holdfast/client'

const lock = await new LockClient().acquire(process.argv.at(-1) ?? '')
appendFileSync('events', 'started\n')
while (!existsSync('end')) await sleep(50)
await lock.release()
while (!readFileSync('events', 'utf8').includes('rival')) await sleep(50)
appendFileSync('events', 'closed\n')
process.exit(0)
