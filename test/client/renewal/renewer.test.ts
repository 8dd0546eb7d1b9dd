import t from 'tap'
import type { ToRenewer } from '../../../src/client/renewal/messages.ts'
import { Renewer } from '../../../src/client/renewal/renewer.ts'

t.test('the renewer is idle only until a renewal is due, and not while one is in flight', async (t) => {
  let monotonicMs = 0
  const now = () => ({ monotonicMs, sinceBootMs: null })
  const inbox: ToRenewer[] = []
  const cancelable = () => ({ cancel: () => {} })
  const renewer = new Renewer(
    { endpoints: ['http://n1:7101'], followLeader: true },
    {
      clock: { now },
      random: () => 0,
      setTimer: cancelable,
      send: cancelable,
      receive: () => inbox.shift(),
      post: () => {},
      kill: () => {},
    },
  )
  const what = { kind: 'lock', lock: 'a', token: 1 } as const
  inbox.push({ kind: 'hold', lease: { id: 1, what, ttlMs: 3000, valid: { from: now(), ms: 3000 }, onLost: 'abort' } })
  renewer.run()
  monotonicMs = 996
  t.equal(renewer.idleMs, 4)
  monotonicMs = 1005
  t.equal(renewer.idleMs, 0, 'its timer is overdue')
  renewer.run()
  t.equal(renewer.idleMs, 0, 'the response may arrive at any time')
})
