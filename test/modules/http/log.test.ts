import t from 'tap'
import { formatLine, RepeatLimiter } from '../../../src/telemetry/log-lines.ts'
import type { LogLine } from '../../../src/telemetry/log-lines.ts'
import { ManualHost } from '../../support/node/manual-host.ts'

function bench() {
  const host = new ManualHost()
  const written: LogLine[] = []
  const repeats = new RepeatLimiter({ write: (line) => written.push(line), after: (ms, run) => host.setTimer(ms, run) })
  const say = (msg: string, more = {}) =>
    repeats.write(JSON.stringify({ level: 40, time: host.now(), node: 'n1', msg, ...more }))
  return { host, written, say }
}

t.test('a repeated message is logged at growing intervals, with a count of the repetitions', async (t) => {
  const { host, written, say } = bench()
  for (let count = 0; count < 400; count++) {
    say('rejected a peer connection', { port: count })
    host.pass(500)
  }
  host.pass(200_000)
  t.same(
    written.map(({ repeated }) => repeated),
    [undefined, 9, 20, 40, 80, 120, 120, 10],
  )
  say('rejected a peer connection')
  t.equal(written.length, 9, 'after a quiet time it is news again')
})

t.test('debug lines and bug reports are never suppressed, but a flood of distinct messages is', async (t) => {
  const { written, say } = bench()
  for (const more of [{ level: 20 }, { level: 20 }, { instance: 'a' }, { instance: 'b' }]) say('the same', more)
  t.equal(written.length, 4)
  for (let count = 0; count < 5000; count++) say(`stranger ${count}`)
  say('quorum lost', { level: 50 })
  t.same([written.length, written.at(-1)?.level], [4 + 1001 + 1, 50])
})

t.test('levels and times can be formatted as text, and no message can forge a log line', async (t) => {
  const line = { level: 40, time: 1500, node: 'n1', to: 'x\u202e', msg: 'a\nb' }
  t.same(JSON.parse(formatLine(line, 'json')), line)
  t.same(JSON.parse(formatLine(line, 'json-words')), { ...line, level: 'warn', time: '1970-01-01T00:00:01.500Z' })
  t.equal(formatLine(line, 'text'), '1970-01-01T00:00:01.500Z warn  n1 a\\x0ab {"to":"x\\u{202e}"}')
})
