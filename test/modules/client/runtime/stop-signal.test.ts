import t from 'tap'
import { Stopper } from '../../../../src/client/runtime/stop-signal.ts'

t.test('each listener is called once, and a removed one is not called', async (t) => {
  const stopper = new Stopper()
  const told: string[] = []
  const left = () => told.push('left')
  for (const listener of [() => told.push('first'), left, () => told.push('second')])
    stopper.addEventListener('abort', listener)
  stopper.removeEventListener('abort', left)
  stopper.stop()
  stopper.stop()
  t.same(told, ['first', 'second'])
})
