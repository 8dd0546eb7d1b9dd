// Random numbers for a test cluster: from the system on real time, or from a seeded generator on virtual time.
import { randomBytes } from 'node:crypto'

export interface RandomSource {
  /** Returns a number from 0 (inclusive) to 1 (exclusive). */
  random(): number
  /** Returns 32 random hexadecimal digits. */
  randomId(): string
}

export const systemRandom: RandomSource = {
  random: () => randomBytes(6).readUIntBE(0, 6) / 2 ** 48,
  randomId: () => randomBytes(16).toString('hex'),
}

/** Creates a splitmix32 generator, which is small and good enough for election timeouts and unique ids. */
export function createSeededRandom(seed: number): RandomSource {
  let state = seed | 0
  const next = (): number => {
    state = (state + 0x9e3779b9) | 0
    let mixed = state ^ (state >>> 16)
    mixed = Math.imul(mixed, 0x21f0aaad)
    mixed ^= mixed >>> 15
    mixed = Math.imul(mixed, 0x735a2d97)
    return (mixed ^ (mixed >>> 15)) >>> 0
  }
  return {
    random: () => next() / 2 ** 32,
    randomId: () => Array.from({ length: 4 }, () => next().toString(16).padStart(8, '0')).join(''),
  }
}
