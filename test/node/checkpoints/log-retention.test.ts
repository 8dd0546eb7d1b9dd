import { fc } from '../../support/fast-check.ts'
import t from 'tap'
import { asIndex } from '../../../src/base/ids.ts'
import { LogRetention } from '../../../src/node/checkpoints/log-retention.ts'
import type { LogRetentionOptions } from '../../../src/node/checkpoints/log-retention.ts'

/** A log that grows with each checkpoint, and is trimmed as `LogRetention` says. */
class Bench {
  #compaction: LogRetention
  readonly #options: LogRetentionOptions
  readonly #sizes = new Map<number, number>()
  start: number
  #last: number

  constructor({ tailBytes = 0, heldBytesMax = 1e9, start = 0 } = {}) {
    this.#options = { tailBytes, heldBytesMax }
    this.#compaction = new LogRetention(this.#options, {
      start: asIndex(start),
      checkpoint: null,
      last: asIndex(start),
      bytes: 0,
    })
    this.start = start
    this.#last = start
  }

  get bytes(): number {
    return [...this.#sizes.values()].reduce((a, b) => a + b, 0)
  }

  /**
   * Appends ten entries with `bytes` bytes and makes a checkpoint. Returns the index up to which the log is trimmed.
   */
  checkpoint(bytes: number, held: number | null = null): number | null {
    this.#last += 10
    this.#sizes.set(this.#last, bytes)
    this.#compaction.applied(bytes)
    const upTo = this.#compaction.checkpointMade(asIndex(this.#last), held === null ? null : asIndex(held))
    if (upTo !== null) this.#trim(upTo)
    return upTo
  }

  /** Retries the trim while a reader still needs the log after `held`. */
  released(held: number | null = null): number | null {
    return this.#compaction.released(() => (held === null ? null : asIndex(held)))
  }

  installed(index: number): void {
    this.#sizes.clear()
    this.#last = index
    this.start = index
    this.#compaction.installed(asIndex(index))
  }

  /** Starts a new process with what is on disk. */
  restart(): void {
    const [start, last] = [asIndex(this.start), asIndex(this.#last)]
    this.#compaction = new LogRetention(this.#options, { start, checkpoint: last, last, bytes: this.bytes })
  }

  get last(): number {
    return this.#last
  }

  #trim(upTo: number): void {
    for (const [end, bytes] of this.#sizes) {
      if (end <= upTo) this.#sizes.delete(end)
      else if (end - 10 < upTo) this.#sizes.set(end, (bytes * (end - upTo)) / (end - Math.max(this.start, end - 10)))
    }
    this.start = upTo
  }
}

t.test('the log is trimmed to the newest checkpoint after which the tail is still long enough', async (t) => {
  const bench = new Bench({ tailBytes: 250 })
  t.equal(bench.checkpoint(100), null)
  t.equal(bench.checkpoint(100), null)
  t.equal(bench.checkpoint(100), null, 'only 200 bytes follow the first checkpoint')
  t.equal(bench.checkpoint(100), 10)
  t.equal(bench.checkpoint(100), 20)
  t.equal(bench.bytes, 300)
})

t.test('after many bytes at once, the log is trimmed past several checkpoints', async (t) => {
  const bench = new Bench({ tailBytes: 250 })
  for (let count = 0; count < 3; count++) bench.checkpoint(100)
  t.equal(bench.checkpoint(1000), 30, 'the bytes after the previous checkpoint are enough for the tail')
})

t.test('even without a tail, the log after the previous checkpoint is kept for members that just got it', async (t) => {
  const bench = new Bench({ tailBytes: 0 })
  t.equal(bench.checkpoint(100), null)
  t.equal(bench.checkpoint(100), 10)
  t.equal(bench.checkpoint(100), 20)
})

t.test('H36 entries that a transfer needs are kept until it ends', async (t) => {
  const bench = new Bench({ tailBytes: 0 })
  bench.checkpoint(100)
  bench.checkpoint(100)
  t.equal(bench.start, 10)
  t.equal(bench.checkpoint(100, 20), 20, 'the receiver continues after entry 20')
  for (let count = 0; count < 5; count++) t.equal(bench.checkpoint(100, 20), null)
  t.equal(bench.checkpoint(100), 80, 'the transfer has ended')
})

t.test('entries are deleted as soon as no reader needs them, not only at the next checkpoint', async (t) => {
  const bench = new Bench({ tailBytes: 100 })
  for (let count = 0; count < 6; count++) bench.checkpoint(100, 20)
  t.equal(bench.released(20), null)
  t.equal(bench.released(30), 30)
  t.equal(bench.released(), 50, 'the log after the previous checkpoint is kept')
  t.equal(bench.released(), null)
  t.equal(bench.checkpoint(100), 60)
})

t.test('H36 the log is kept for a transfer only up to a limit', async (t) => {
  const bench = new Bench({ tailBytes: 0, heldBytesMax: 300 })
  bench.checkpoint(100)
  bench.checkpoint(100, 10)
  t.equal(bench.checkpoint(100, 10), null, '200 bytes are held')
  t.equal(bench.checkpoint(100, 10), null)
  t.equal(bench.checkpoint(100, 10), 40, 'beyond the limit, the transfer has to begin again')
})

t.test('after an install the log begins at the snapshot, and earlier checkpoints are forgotten', async (t) => {
  const bench = new Bench({ tailBytes: 150 })
  for (let count = 0; count < 2; count++) bench.checkpoint(100)
  bench.installed(500)
  t.equal(bench.checkpoint(100), null)
  t.equal(bench.checkpoint(100), null, 'only 100 bytes follow the first checkpoint')
  t.equal(bench.checkpoint(100), 510)
})

t.test('a log is never trimmed to its current start', async (t) => {
  const bench = new Bench({ tailBytes: 0, start: 100 })
  t.equal(bench.checkpoint(100), null)
  t.equal(bench.checkpoint(100), 110)
})

t.test('a node that always restarts before its second checkpoint does not keep its log forever', async (t) => {
  for (const [tailBytes, start] of [
    [0, 190],
    [50, 185],
    [150, 175],
  ] as const) {
    const bench = new Bench({ tailBytes })
    for (let life = 0; life < 20; life++) {
      bench.restart()
      bench.checkpoint(100)
    }
    t.equal(bench.start, start)
  }
})

t.test('under constant load the log stays bounded, and never loses entries that a reader needs', async (t) => {
  const sizes = fc.array(fc.record({ bytes: fc.integer({ min: 1, max: 1000 }), isHeld: fc.boolean() }), {
    maxLength: 200,
    size: 'max',
  })
  fc.assert(
    fc.property(sizes, fc.nat(3000), (checkpoints, tailBytes) => {
      const bench = new Bench({ tailBytes })
      let held: number | null = null
      for (const { bytes, isHeld } of checkpoints) {
        held = isHeld ? (held ?? bench.last) : null
        bench.checkpoint(bytes, held)
        if (held !== null && bench.start > held) throw new Error(`trimmed to ${bench.start}, held from ${held}`)
        if (bench.start >= bench.last) throw new Error('trimmed up to the last checkpoint')
        if (held === null && bench.bytes > tailBytes + 2000) throw new Error(`${bench.bytes} bytes are kept`)
      }
    }),
  )
  t.pass()
})
