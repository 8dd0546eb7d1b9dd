import { fc } from '../../../support/fast-check.ts'
import t from 'tap'
import { asIndex } from '../../../../src/base/ids.ts'
import { LogRetention } from '../../../../src/node/checkpoints/log-retention.ts'
import type { LogRetentionOptions } from '../../../../src/node/checkpoints/log-retention.ts'

/** A log that grows with each checkpoint, and is trimmed as `LogRetention` says. */
class Harness {
  #retention: LogRetention
  readonly #options: LogRetentionOptions
  readonly #sizes = new Map<number, number>()
  start: number
  #last: number

  constructor({ tailBytes = 0, heldBytesMax = 1e9, start = 0 } = {}) {
    this.#options = { tailBytes, heldBytesMax }
    this.#retention = new LogRetention(this.#options, {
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
    this.#retention.applied(bytes)
    const upTo = this.#retention.checkpointMade(asIndex(this.#last), held === null ? null : asIndex(held))
    if (upTo !== null) this.#trim(upTo)
    return upTo
  }

  /** Retries the trim while a reader still needs the log after `held`. */
  released(held: number | null = null): number | null {
    return this.#retention.released(() => (held === null ? null : asIndex(held)))
  }

  installed(index: number): void {
    this.#sizes.clear()
    this.#last = index
    this.start = index
    this.#retention.installed(asIndex(index))
  }

  /** Starts a new process with what is on disk. */
  restart(): void {
    const start = asIndex(this.start)
    const last = asIndex(this.#last)
    this.#retention = new LogRetention(this.#options, { start, checkpoint: last, last, bytes: this.bytes })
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
  const harness = new Harness({ tailBytes: 250 })
  t.equal(harness.checkpoint(100), null)
  t.equal(harness.checkpoint(100), null)
  t.equal(harness.checkpoint(100), null, 'only 200 bytes follow the first checkpoint')
  t.equal(harness.checkpoint(100), 10)
  t.equal(harness.checkpoint(100), 20)
  t.equal(harness.bytes, 300)
})

t.test('after many bytes at once, the log is trimmed past several checkpoints', async (t) => {
  const harness = new Harness({ tailBytes: 250 })
  for (let count = 0; count < 3; count++) harness.checkpoint(100)
  t.equal(harness.checkpoint(1000), 30, 'the bytes after the previous checkpoint are enough for the tail')
})

t.test('even without a tail, the log after the previous checkpoint is kept for members that just got it', async (t) => {
  const harness = new Harness({ tailBytes: 0 })
  t.equal(harness.checkpoint(100), null)
  t.equal(harness.checkpoint(100), 10)
  t.equal(harness.checkpoint(100), 20)
})

t.test('H36 entries that a transfer needs are kept until it ends', async (t) => {
  const harness = new Harness({ tailBytes: 0 })
  harness.checkpoint(100)
  harness.checkpoint(100)
  t.equal(harness.start, 10)
  t.equal(harness.checkpoint(100, 20), 20, 'the receiver continues after entry 20')
  for (let count = 0; count < 5; count++) t.equal(harness.checkpoint(100, 20), null)
  t.equal(harness.checkpoint(100), 80, 'the transfer has ended')
})

t.test('entries are deleted as soon as no reader needs them, not only at the next checkpoint', async (t) => {
  const harness = new Harness({ tailBytes: 100 })
  for (let count = 0; count < 6; count++) harness.checkpoint(100, 20)
  t.equal(harness.released(20), null)
  t.equal(harness.released(30), 30)
  t.equal(harness.released(), 50, 'the log after the previous checkpoint is kept')
  t.equal(harness.released(), null)
  t.equal(harness.checkpoint(100), 60)
})

t.test('H36 the log is kept for a transfer only up to a limit', async (t) => {
  const harness = new Harness({ tailBytes: 0, heldBytesMax: 300 })
  harness.checkpoint(100)
  harness.checkpoint(100, 10)
  t.equal(harness.checkpoint(100, 10), null, '200 bytes are held')
  t.equal(harness.checkpoint(100, 10), null)
  t.equal(harness.checkpoint(100, 10), 40, 'beyond the limit, the transfer has to begin again')
})

t.test('after an install the log begins at the snapshot, and earlier checkpoints are forgotten', async (t) => {
  const harness = new Harness({ tailBytes: 150 })
  for (let count = 0; count < 2; count++) harness.checkpoint(100)
  harness.installed(500)
  t.equal(harness.checkpoint(100), null)
  t.equal(harness.checkpoint(100), null, 'only 100 bytes follow the first checkpoint')
  t.equal(harness.checkpoint(100), 510)
})

t.test('a log is never trimmed to its current start', async (t) => {
  const harness = new Harness({ tailBytes: 0, start: 100 })
  t.equal(harness.checkpoint(100), null)
  t.equal(harness.checkpoint(100), 110)
})

t.test('a node that always restarts before its second checkpoint does not keep its log forever', async (t) => {
  for (const [tailBytes, start] of [
    [0, 190],
    [50, 185],
    [150, 175],
  ] as const) {
    const harness = new Harness({ tailBytes })
    for (let life = 0; life < 20; life++) {
      harness.restart()
      harness.checkpoint(100)
    }
    t.equal(harness.start, start)
  }
})

t.test('under constant load the log stays bounded, and never loses entries that a reader needs', async (t) => {
  const sizes = fc.array(fc.record({ bytes: fc.integer({ min: 1, max: 1000 }), isHeld: fc.boolean() }), {
    maxLength: 200,
    size: 'max',
  })
  await fc.assert(
    fc.property(sizes, fc.nat(3000), (checkpoints, tailBytes) => {
      const harness = new Harness({ tailBytes })
      let held: number | null = null
      for (const { bytes, isHeld } of checkpoints) {
        held = isHeld ? (held ?? harness.last) : null
        harness.checkpoint(bytes, held)
        if (held !== null && harness.start > held) throw new Error(`trimmed to ${harness.start}, held from ${held}`)
        if (harness.start >= harness.last) throw new Error('trimmed up to the last checkpoint')
        if (held === null && harness.bytes > tailBytes + 2000) throw new Error(`${harness.bytes} bytes are kept`)
      }
    }),
  )
  t.pass()
})
