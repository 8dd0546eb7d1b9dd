// Tests the queue between a supervisor and the reader of its stderr.
import t from 'tap'
import { MessageQueue } from '../../../src/cli/output/message-queue.ts'

t.test('a stalled reader gets a bounded number of messages in order, and then the count of the others', async (t) => {
  let read = ''
  const queue = new MessageQueue({
    write: async (text) => void (read += text),
    describeDropped: (count) => `dropped ${count}\n`,
  })
  const messages = Array.from({ length: 3000 }, (_, index) => String(index).padEnd(1023))
  for (const message of messages) queue.add(`${message}\n`)
  await queue.flushed()
  queue.add('later')
  await queue.flushed()
  t.ok(read === [...messages.slice(0, 1025), 'dropped 1975', 'later'].join('\n'))
})
