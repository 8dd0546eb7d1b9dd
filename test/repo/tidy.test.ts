// Conventions that the linter cannot check.
import t from 'tap'
import { posix } from 'node:path'
import { read, sourcesIn } from '../support/sources.ts'

t.test('every source file starts with a comment on its purpose', async (t) => {
  const missing = sourcesIn('src').filter((file) => !/^(#!.*\n)?\/(\/|\*\*) \S/.test(read(file)))
  t.same(missing, [])
})

t.test('every module is listed in ARCHITECTURE.md, and every file of src/raft in its README', async (t) => {
  const architecture = read('ARCHITECTURE.md')
  const modules = new Set(sourcesIn('src').map((file) => file.split('/', 2).join('/')))
  t.same(
    [...modules].filter((module) => !architecture.includes(`| \`${module}\` `)),
    [],
  )
  const chapters = read('src/raft/README.md')
  t.same(
    sourcesIn('src/raft').filter((file) => !chapters.includes(`\`${posix.basename(file)}\``)),
    [],
  )
})

/** Whether the text begins with an array literal that is a whole value, without a spread and without a call on it. */
function isPlainList(text: string): boolean {
  let depth = 0
  for (const { 0: token, index } of text.matchAll(/[[({})\]]|\.{3}/g)) {
    if (token === '...' && depth === 1) return false
    if ('[({'.includes(token)) depth++
    if ('])}'.includes(token)) depth--
    if (depth === 0) return !/^\s*\./.test(text.slice(index + 1))
  }
  return false
}

/** The declarations that take apart a list that they have just written. */
function packedDeclarationsIn(source: string): string[] {
  const declarations = source.matchAll(/^ *(?:export |for \()?(?:const|let) \[[^[\]]*\](?:: .+?)? = (?=\[)/gm)
  return [...declarations]
    .filter(({ 0: declaration, index }) => isPlainList(source.slice(index + declaration.length)))
    .map(([declaration]) => declaration.trim())
}

t.test('each variable has a declaration of its own, unless a real list is taken apart', async (t) => {
  const files = ['src', 'test', 'bench'].flatMap(sourcesIn)
  t.same(
    files.flatMap((file) => packedDeclarationsIn(read(file)).map((declaration) => `${file}: ${declaration}`)),
    [],
  )
  const packed = ['const [a, b] = [1, 2]', 'let [a, b]: [N, N] = [\n  f(...c),\n  [2],\n]', 'const [a] = [1] as const']
  for (const source of packed) t.equal(packedDeclarationsIn(source).length, 1, source)
  const real = [';[a, b] = [b, a]', 'const [a, b] = pair', 'const [a] = [...set]', 'const [a, b] = [1, 2]\n  .map(f)']
  for (const source of real) t.same(packedDeclarationsIn(source), [], source)
})
