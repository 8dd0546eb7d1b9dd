// The programs that build the site. They are installed on first use, so that building and testing Holdfast need neither.
import { join } from 'node:path'
import { cache, isInPath } from '../../system-packages.mjs'
import { conda, npmPackages } from '../../test/needs.mjs'

const condaMdBook = conda('holdfast-mdbook', 'mdbook', ['mdbook=0.5'])
const hasOwnMdBook = isInPath('mdbook')

export const mdBook = hasOwnMdBook ? 'mdbook' : condaMdBook.path
export const mermaidDirectory = join(cache, 'holdfast-site/node_modules/@mermaid-js/tiny')

export async function installTools() {
  if (!hasOwnMdBook) {
    if (condaMdBook.obstacle() !== null) throw new Error('Install mdBook 0.5, or micromamba to download it.')
    await condaMdBook.install()
  }
  await npmPackages('holdfast-site', 'scripts/pack/site/packages.json').install()
}
