// Stops an npm script in an installed package, which has neither the tests nor the build tools, and on a Node.js that
// cannot load them.
import { existsSync } from 'node:fs'

if (!existsSync(new URL('setup.mjs', import.meta.url))) {
  console.error('This command needs a clone of the Holdfast repository, and does not work in an installed package.')
  process.exit(2)
}
if (Number.parseInt(process.versions.node) < 26) {
  console.error(`Node.js 26 or later is required, but found ${process.versions.node}`)
  process.exit(2)
}
