// Tests for Vitest and Jest. `timers` is `vi` or `jest`. The first test installs the fakes before Holdfast is loaded.
const { setTimeout: sleep } = require('node:timers/promises')

exports.defineTests = ({ runner, timers, load }) => {
  /** The options that the testing guide gives for the testing kit. */
  const forKit = runner === 'Jest' ? { doNotFake: ['nextTick', 'queueMicrotask'] } : {}
  afterEach(() => timers.useRealTimers())

  test('a client keeps and renews its lock, however far the fake clock advances', async () => {
    timers.useFakeTimers()
    const { LockClient } = await load('holdfast')
    const client = new LockClient({ ttlMs: 6000 })
    await client.withLock('import', async ({ lock }) => {
      timers.advanceTimersByTime(3_600_000)
      for (let before = Infinity; lock.remainingMs() < before; await sleep(50)) {
        lock.assertHeld()
        before = lock.remainingMs()
      }
      await expect(client.acquire('import', { waitMs: 10 })).rejects.toMatchObject({ code: 'wait_timeout' })
    })
    expect(await client.close()).toEqual({ unconfirmed: [] })
  })

  test.each(['virtual', 'real'])('the testing kit works on %s time', async (time) => {
    timers.useFakeTimers(forKit)
    const { TestCluster } = await load('holdfast/testing')
    const cluster = await TestCluster.start({ time, nodes: time === 'real' ? 1 : 3 })
    const client = cluster.client()
    const work = client.withLock('import', async () => {
      await cluster.advance(100)
      if (time === 'virtual') await cluster.failover()
      expect((await cluster.until(client.inspect('import'))).holders).toHaveLength(1)
      await cluster.loseLock('import')
    })
    await expect(work).rejects.toMatchObject({ code: 'lock_lost' })
    await cluster.stop()
  })

  test.each(['virtual', 'real'])(
    'the testing kit works on %s time with fakes that advance by themselves',
    async (time) => {
      timers.useFakeTimers(
        runner === 'Jest'
          ? { advanceTimers: true }
          : { shouldAdvanceTime: true, toFake: ['queueMicrotask', 'setTimeout', 'setInterval', 'clearInterval'] },
      )
      const { TestCluster } = await load('holdfast/testing')
      const cluster = await TestCluster.start({ time, nodes: 1 })
      expect(await cluster.client().withLock('import', () => 'done')).toBe('done')
      await cluster.stop()
    },
  )

  test('with a fake nextTick, a cluster does not start', async () => {
    const { TestCluster } = await load('holdfast/testing')
    expect(await withFakeNextTick(timers, () => TestCluster.start())).toMatch(/fake timers replace process\.nextTick/)
  })

  test('with a fake nextTick, the calls of a running cluster fail', async () => {
    const { TestCluster } = await load('holdfast/testing')
    const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
    const client = cluster.client()
    for (const call of [() => client.acquire('import'), () => cluster.advance(1000), () => cluster.stop()])
      expect(await withFakeNextTick(timers, call)).toMatch(/fake timers replace process\.nextTick/)
    if (runner === 'Vitest') {
      const { LockClient } = await load('holdfast')
      expect(await withFakeNextTick(timers, () => new LockClient().acquire('import'))).toMatch(/fake timers/)
    }
    await cluster.stop()
  })
}

/** Returns the message with which the call fails. */
async function withFakeNextTick(timers, call) {
  timers.useFakeTimers({ toFake: ['nextTick'] })
  try {
    return await call()
  } catch (error) {
    return error.message
  } finally {
    timers.useRealTimers()
  }
}
