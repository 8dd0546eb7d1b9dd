import t from 'tap'
import { exitCodes } from '../../src/server/exit-codes.ts'

t.test('every exit reason has its own exit code, which is neither 0 nor in the range of signals', (t) => {
  const codes = Object.values(exitCodes).map(({ code }) => code)
  t.equal(new Set(codes).size, codes.length)
  for (const code of codes) t.ok(code > 0 && code < 126, String(code))
  t.end()
})
