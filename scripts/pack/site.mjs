// Builds the manual as a site with search, which opens from disk and needs no network. It goes to build/site, or with
// `--archive DIRECTORY` into an archive there.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { root } from '../root.mjs'
import { copyManual } from './manual.mjs'
import { mermaidScript, preparePages } from './site/pages.mjs'
import { installTools, mdBook, mermaidDirectory } from './site/tools.mjs'

const book = mkdtempSync(join(tmpdir(), 'holdfast-site-'))
try {
  const { values } = parseArgs({ options: { archive: { type: 'string' } } })
  const archiveDirectory = values.archive === undefined ? null : resolve(values.archive)
  process.chdir(root)
  await installTools()
  if (archiveDirectory === null) {
    buildSite(resolve('build/site'))
    console.log('Open build/site/index.html')
  } else {
    const name = `holdfast-manual-${JSON.parse(readFileSync('package.json', 'utf8')).version}`
    buildSite(join(book, name))
    execFileSync('tar', ['-czf', join(archiveDirectory, `${name}.tar.gz`), '-C', book, name])
  }
} catch (error) {
  console.error(`The site was not built. ${error.message}`)
  process.exitCode = 1
} finally {
  rmSync(book, { recursive: true })
}

function buildSite(destination) {
  const source = join(book, 'src')
  copyManual({ from: '.', to: source })
  preparePages(source)
  cpSync(join(mermaidDirectory, 'dist/mermaid.tiny.js'), join(source, mermaidScript))
  for (const file of ['LICENSE', 'THIRD_PARTY_NOTICES'])
    cpSync(join(mermaidDirectory, file), join(source, dirname(mermaidScript), file))
  for (const file of ['book.toml', 'layout.css']) cpSync(join('scripts/pack/site', file), join(book, file))
  const env = { ...process.env, MDBOOK_LOG: 'warn' }
  execFileSync(mdBook, ['build', book, '--dest-dir', destination], { env, stdio: 'inherit' })
}
