import t from 'tap'
import { fc } from '../../support/fast-check.ts'
import { replace, recordToken } from '../../../src/guard/fence-directory.ts'
import type { WriteOutcome } from '../../../src/guard/fence-directory.ts'
import { parseEntries } from '../../../src/guard/fence-entries.ts'
import { ModelDisk, fencePath, guardedPath } from './model-file-system.ts'
import type { Draws } from './model-file-system.ts'
import { runCount } from '../../support/run-count.ts'

interface Task {
  readonly kind: 'replace' | 'see'
  readonly token: number
}

const tasks = fc.array(
  fc.record<Task>({ kind: fc.constantFrom('replace', 'replace', 'see'), token: fc.integer({ min: 1, max: 4 }) }),
  { minLength: 2, maxLength: 5 },
)
const draws = fc.array(fc.nat(239), { minLength: 30, maxLength: 160 })

interface TaskResult {
  readonly task: Task
  readonly outcome: WriteOutcome
  /** The number of writes that had taken effect when the task ended. */
  readonly landed: number
}

/** Starts all tasks concurrently, each in its own simulated process. */
function start(disk: ModelDisk, all: readonly Task[]): TaskResult[] {
  const ended: TaskResult[] = []
  all.forEach((task, n) => {
    const whole = { fileSystem: disk.folder(`p${n}`), fence: fencePath, token: task.token, content: `${task.token}` }
    const work = task.kind === 'see' ? recordToken(whole) : replace({ ...whole, access: null }, guardedPath)
    void work.then((outcome) => ended.push({ task, outcome, landed: disk.landed.length }))
  })
  return ended
}

function drawing(numbers: readonly number[]): Draws {
  let next = 0
  return () => numbers[next++] ?? 0
}

const go = (): 'go' => 'go'

/** Runs one task with no other task in progress. */
async function alone(disk: ModelDisk, task: Task): Promise<WriteOutcome['kind']> {
  const ended = start(disk, [task])
  await disk.run(go)
  return ended[0]?.outcome.kind ?? 'stale'
}

t.test('however the steps of several processes interleave, no lower token writes after a higher one', async (t) => {
  await fc.assert(
    fc.property(tasks, draws, async (all, numbers) => {
      const disk = new ModelDisk(drawing(numbers))
      const ended = start(disk, all)
      await disk.run(go)

      const landed = disk.landed.map(Number)
      if (landed.some((token, n) => token < (landed[n - 1] ?? 0))) return false
      // Once a task has acted, no lower token may write.
      const overtaken = ended.filter(
        ({ task, outcome, landed: before }) =>
          outcome.kind === 'acted' && landed.slice(before).some((token) => token < task.token),
      )
      // Only a higher token can cause a rejection, so the highest token always acts.
      const highest = Math.max(...all.map(({ token }) => token))
      const refused = ended.filter(({ task, outcome }) => task.token === highest && outcome.kind === 'stale')
      return ended.length === all.length && overtaken.length === 0 && refused.length === 0
    }),
    { numRuns: runCount(1500) },
  )
  t.pass()
})

t.test('processes that die between any two steps neither block nor mislead the others', async (t) => {
  await fc.assert(
    fc.property(tasks, draws, async (all, numbers) => {
      const draw = drawing(numbers)
      const disk = new ModelDisk(draw)
      const ended = start(disk, all)
      await disk.run(() => (draw() % 12 === 11 ? 'die' : 'go'))

      const landed = disk.landed.map(Number)
      if (landed.some((token, n) => token < (landed[n - 1] ?? 0))) return false
      const acted = ended.filter(({ outcome }) => outcome.kind === 'acted').map(({ task }) => task.token)
      const lowest = await alone(disk, { kind: 'replace', token: 1 })
      if (Math.max(0, ...acted, ...landed) > 1 && lowest === 'acted') return false
      const next = await alone(disk, { kind: 'replace', token: 5 })
      // The next higher token removes the files that the dead processes left behind.
      return next === 'acted' && disk.names(fencePath).length === 1 && disk.content(guardedPath) === '5'
    }),
    { numRuns: runCount(800) },
  )
  t.pass()
})

t.test('after a power failure at any moment, every token that has acted or written is still recorded', async (t) => {
  await fc.assert(
    fc.property(tasks, draws, fc.nat(60), async (all, numbers, steps) => {
      let left = steps
      const disk = new ModelDisk(drawing(numbers))
      const ended = start(disk, all)
      await disk.run(() => (left-- === 0 ? 'stop' : 'go'))
      const acted = ended.filter(({ outcome }) => outcome.kind === 'acted').map(({ task }) => task)
      disk.cutPower()

      const written = acted.filter(({ kind }) => kind === 'replace').map(({ token }) => token)
      const content = Number(disk.content(guardedPath) ?? 0)
      if (content < Math.max(0, ...written)) return false
      const remembered = parseEntries(disk.names(fencePath)).highest ?? 0
      if (remembered < Math.max(content, ...acted.map(({ token }) => token))) return false
      const lower = remembered > 1 ? await alone(disk, { kind: 'replace', token: remembered - 1 }) : 'stale'
      return lower === 'stale' && (await alone(disk, { kind: 'replace', token: Math.max(1, remembered) })) === 'acted'
    }),
    { numRuns: runCount(1200) },
  )
  t.pass()
})

t.test(
  'a former holder cannot write even if it misses a mark that is deleted while it lists the directory',
  async (t) => {
    // In this model, a file that is created or removed during a listing is never listed.
    const disk = new ModelDisk(() => 1)
    const ended = start(disk, [
      { kind: 'replace', token: 1 },
      { kind: 'replace', token: 2 },
      { kind: 'replace', token: 3 },
    ])
    const looking = 2
    const beginningToLook = 1
    const attempting = 1
    const marking = 1
    const syncing = 1
    await disk.take('p0', looking)
    await disk.take('p1')
    t.same(disk.landed, ['2'])
    await disk.take('p0', attempting + marking + syncing + beginningToLook)
    await disk.take('p2', looking + attempting + marking + syncing + looking)
    const clearing = 2
    await disk.take('p2', clearing)
    await disk.take('p0')
    await disk.take('p2')
    t.same(disk.landed, ['2', '3'])
    t.same(
      ended.map(({ outcome }) => outcome.kind),
      ['acted', 'stale', 'acted'],
    )
  },
)

t.test('a stale token is rejected without creating any file', async (t) => {
  const disk = new ModelDisk(() => 0)
  t.equal(await alone(disk, { kind: 'replace', token: 34 }), 'acted')
  const before = disk.names(fencePath)
  t.equal(await alone(disk, { kind: 'replace', token: 33 }), 'stale')
  t.same(disk.names(fencePath), before)
  t.equal(disk.content(guardedPath), '34')
})

t.test('unrelated files in the fence directory are left alone', async (t) => {
  const disk = new ModelDisk(() => 0)
  const folder = disk.folder('somebody')
  const foreign = ['README', 'token-', 'token-99', 'write-me', 'token-00000000000000990', 'token-0000000000000099-old']
  const putting = Promise.all(foreign.map((name) => folder.create(`${fencePath}/${name}`, '', null)))
  await disk.run(go)
  await putting
  t.equal(await alone(disk, { kind: 'replace', token: 34 }), 'acted')
  t.equal(await alone(disk, { kind: 'replace', token: 33 }), 'stale')
  t.same(
    foreign.filter((name) => !disk.names(fencePath).includes(name)),
    [],
  )
})
