/** The numbers from 1 to `count`, shuffled in the same way every time. */
export function shuffledTokens(count: number): number[] {
  const tokens = Array.from({ length: count }, (_, n) => n + 1)
  // A linear congruential generator is good enough to mix high and low tokens.
  let state = 1
  for (let n = count - 1; n > 0; n--) {
    state = (state * 48_271) % 2_147_483_647
    const other = state % (n + 1)
    const one = tokens[n] ?? 0
    const two = tokens[other] ?? 0
    tokens[n] = two
    tokens[other] = one
  }
  return tokens
}
