import t from 'tap'
import { checkProperty, fc, limitShrinking } from './fast-check.ts'

t.test('a property draws the same values whatever ran before it', async (t) => {
  t.same(await fc.sample(fc.nat()), await fc.sample(fc.nat()))
})

for (const kind of ['synchronous', 'asynchronous']) {
  /** Checks a property on a clock that advances by one millisecond for each value. */
  const check = async (holds: (value: number) => boolean) => {
    let calls = 0
    const predicate = (value: number) => (calls++, holds(value))
    const property =
      kind === 'synchronous'
        ? fc.property(fc.nat(), predicate)
        : fc.property(fc.nat(), async (value) => predicate(value))
    const { failed } = await checkProperty(property, {
      examples: [[2 ** 30]],
      plugins: [limitShrinking(5, () => calls)],
    })
    return { failed, calls }
  }

  t.test(`${kind} properties stop shrinking at the time limit, and passing ones have no limit`, async (t) => {
    t.same(await check((value) => value < 1000), { failed: true, calls: 6 })
    t.same(await check(() => true), { failed: false, calls: 100 })
  })
}
