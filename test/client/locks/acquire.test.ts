import t from 'tap'
import { HoldfastError } from '../../../src/client/shared/errors.ts'
import { Scope } from '../../../src/client/locks/scope.ts'
import { tryWithBackoff } from '../../../src/client/locks/acquire.ts'
import { VirtualEnvironment } from '../../support/client/virtual-environment.ts'

t.test('the backoff between attempts stays within minMs and maxMs', async (t) => {
  const pausesOf = async (retry: { attempts: number; minMs?: number; maxMs?: number }) => {
    const environment = new VirtualEnvironment(() => 'silence')
    environment.randomValues = [1]
    const triedAtMs: number[] = []
    const attempt = async (): Promise<never> => {
      triedAtMs.push(environment.nowMs)
      throw new HoldfastError('lock_held', 'by another')
    }
    t.equal(await environment.run(tryWithBackoff({ environment, scope: new Scope() }, { retry }, attempt)), null)
    return triedAtMs.slice(1).map((atMs, n) => atMs - (triedAtMs[n] ?? 0))
  }
  t.same(await pausesOf({ attempts: 8 }), [100, 200, 400, 800, 1600, 3200, 5000])
  t.same(await pausesOf({ attempts: 4, minMs: 1000, maxMs: 2500 }), [1000, 2000, 2500])
  t.same(await pausesOf({ attempts: 3, minMs: 60_000 }), [60_000, 60_000], 'minMs may exceed the default maxMs')
})
