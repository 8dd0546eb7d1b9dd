// fast-check, seeded from the environment. Properties draw new values in every run unless PROPERTY_SEED is set, as it is
// in CI; the properties of a file then use consecutive seeds from that number on.
import fc from 'fast-check'

const firstSeed = process.env['PROPERTY_SEED']
if (firstSeed !== undefined) {
  let next = Number(firstSeed)
  fc.configureGlobal({
    get seed() {
      return next++
    },
  })
}

export { fc }
