// Stops an npm script in an installed package, which has neither the tests nor the build tools.
import { existsSync } from 'node:fs'

if (!existsSync(new URL('setup.mjs', import.meta.url))) {
  console.error('This command needs a clone of the Holdfast repository, and does not work in an installed package.')
  process.exit(2)
}
