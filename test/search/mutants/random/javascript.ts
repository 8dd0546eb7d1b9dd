// Translates a source file into the JavaScript in which the random mutants are placed. It has no types to mutate, and its
// semicolons keep a switch from joining two statements.
import { readFileSync } from 'node:fs'
import { transformSync } from 'esbuild'
import { fromRoot } from '../../../support/checkout.ts'

/** `file` is relative to the repository. `map` is the text of a source map. */
export function javaScriptOf(file: string): { readonly code: string; readonly map: string } {
  const tsconfigRaw = { compilerOptions: { verbatimModuleSyntax: true } }
  return transformSync(readFileSync(fromRoot(file), 'utf8'), { loader: 'ts', sourcemap: true, tsconfigRaw })
}
