// Simulated Redis clients that run random transactions on the same few keys at once, at any nodes. Some serial order of the
// transactions must explain all their replies and the final values (S6).
import { assert } from '../../../../src/base/assert.ts'
import type { Word } from '../../../modules/redis/resp.ts'
import { callInTurn } from './readers.ts'
import type { ReaderDeps } from './readers.ts'

type Form = 'script' | 'multi' | 'watch'
type Values = Map<string, string>

interface Step {
  readonly words: readonly Word[]
  /** Runs the command on the model, and returns its reply. */
  readonly run: (values: Values) => string
}

interface Transaction {
  readonly steps: readonly Step[]
  /** The replies to all steps, separated by spaces. */
  readonly replies: string
}

function get(key: string): Step {
  return { words: ['GET', key], run: (values) => bulk(values.get(key)) }
}

function stepsOn(key: string, value: string, form: Form): readonly Step[] {
  const set = (values: Values): string => (values.set(key, value), '+OK')
  return [
    get(key),
    { words: ['EXISTS', key], run: (values) => `:${Number(values.has(key))}` },
    // Only a script may set a key unconditionally.
    form === 'script'
      ? { words: ['SET', key, value], run: set }
      : { words: ['SET', key, value, 'XX'], run: (values) => (values.has(key) ? set(values) : bulk(undefined)) },
    { words: ['SET', key, value, 'NX'], run: (values) => (values.has(key) ? bulk(undefined) : set(values)) },
    { words: ['DEL', key], run: (values) => `:${Number(values.delete(key))}` },
  ]
}

/** Stops with the virtual time, or rejects after a violation. */
export async function runTransactions(deps: ReaderDeps): Promise<never> {
  const { cluster, random, value } = deps
  for (let round = 0; ; round++) {
    const keys = Array.from({ length: random.whole(2, 3) }, (_, number) => `${value}.${round}.${number}`)
    const withinMs = random.pick([0, 2, 20])
    // `WATCH` does not notice that a missing key was created and deleted again (docs/reference/redis.md).
    const mayDelete = random.chance(0.5)
    // Transactions of the same form take equally long to arrive.
    const form = random.pick<Form>(['script', mayDelete ? 'multi' : 'watch'])
    const running = Array.from({ length: random.whole(3, 5) }, async (_, client) => {
      await cluster.sleep(random.between(0, withinMs))
      const steps = Array.from({ length: random.whole(1, 2) }, (_step, step) =>
        random.pick(
          stepsOn(random.pick(keys), `${client}.${step}`, form).filter(({ words }) => mayDelete || words[0] !== 'DEL'),
        ),
      )
      // The more a transaction reads, the fewer orders explain it.
      const reads = random.chance(0.8) ? keys : [random.pick(keys)]
      return transact(deps, form, [...reads.map(get), ...steps])
    })
    const results = await Promise.all(running)
    const last = await transact(deps, 'multi', keys.map(get))
    const known = results.filter((result) => result !== null)
    if (last !== null && known.length === results.length)
      assert(
        hasSerialOrder(new Map(), known, last),
        () => `S6: these transactions have no serial order:\n${[...known, last].map(describe).join('\n')}`,
      )
    await cluster.sleep(random.exponential(150))
  }
}

/** The first step must be a read. Returns null if the outcome is unknown, and no steps if a watched key has changed. */
async function transact(deps: ReaderDeps, form: Form, steps: readonly Step[]): Promise<Transaction | null> {
  const { cluster, random } = deps
  const all = steps.map(({ words }) => words)
  const [read = [], ...others] = all
  const calls = all.map((words) => `redis.call('${words.join("', '")}')`)
  const forms = {
    script: [['EVAL', `return {${calls.join(', ')}}`, 0]],
    multi: [['MULTI'], ...all, ['EXEC']],
    watch: [['WATCH', ...read.slice(1)], read, ['MULTI'], ...others, ['EXEC']],
  }
  const replies = await callInTurn(deps, random.pick(cluster.nodes), forms[form])
  assert(!/attempt to|EXECABORT/.test(replies.join()), () => `a valid transaction is rejected: ${replies.join()}`)
  if (replies.some((reply) => /^(-|timeout|closed)/.test(reply))) return null
  const [count, ...results] = (replies.at(-1) ?? '').split(' ')
  if (count === '*-1') return { steps: [], replies: '' }
  return { steps, replies: (form === 'watch' ? [replies[1], ...results] : results).join(' ') }
}

function hasSerialOrder(before: Values, concurrent: readonly Transaction[], last: Transaction): boolean {
  if (concurrent.length === 0) return replay(before, last)
  return concurrent.some((first, position) => {
    const values = new Map(before)
    return replay(values, first) && hasSerialOrder(values, concurrent.toSpliced(position, 1), last)
  })
}

/** Changes `values`, and returns whether the model gives the same replies. */
function replay(values: Values, { steps, replies }: Transaction): boolean {
  return steps.map(({ run }) => run(values)).join(' ') === replies
}

function bulk(value: string | undefined): string {
  return value === undefined ? '$-1' : `$${value.length} ${value}`
}

function describe({ steps, replies }: Transaction): string {
  return `  ${steps.map(({ words }) => words.join(' ')).join(', ')}: ${replies}`
}
