import t from 'tap'
import { propertyFiles, propertySearch, titlePattern } from './properties.ts'

const plain = "t.test('plain', async (t) => {\n  t.pass()\n})\n"
const body = 'async () => {\n  await fc.assert(property)\n}'

t.test('only the tests with a property are selected, by the start of their titles', async (t) => {
  const source = `${plain}t.test('a (b)', ${body})\n${plain}t.test(\n  \`S1: \${count} runs\`,\n  ${body},\n)\n`
  t.equal(titlePattern(source), '/^(a .b.|S1. )/')
})

t.test('the whole file runs if a property is in a function or a loop, or has a computed title', async (t) => {
  for (const statement of [
    `const check = ${body}`,
    `for (const name of names)\n  t.test('a', ${body})`,
    `t.test(name, ${body})`,
    `t.test(\`\${count} runs\`, ${body})`,
  ])
    t.equal(titlePattern(`t.test('first', ${body})\n${statement}\n`), null, statement)
})

t.test('a property in imported test code is found, and its file runs as a whole', async (t) => {
  const file = 'test/modules/guard/memory-tokens.test.ts'
  t.ok(propertyFiles().includes(file))
  t.equal(propertySearch([file]).next(7, 0).repeat(0), `PROPERTY_SEED=7 npm test -- ${file}`)
})

t.test('files take turns from a random start, and those that were left out are reported', async (t) => {
  const files = ['test/modules/raft/log.test.ts', 'test/modules/raft/step.test.ts', 'test/modules/raft/commit.test.ts']
  const needsRedis = propertyFiles().find((file) => file.startsWith('test/modules/redis/differential.')) ?? ''
  const search = propertySearch([...files, needsRedis], { 'redis-server': false, initdb: true })
  const next = () => /test\/\S+/.exec(search.next(5, 0).repeat(0))?.[0]
  t.same([next(), next()], [files[2], files[0]])
  t.same(search.omissions?.(), [
    `${needsRedis} not run, because redis-server is missing`,
    '1 of 3 files not reached, because the hunt ended first',
  ])
  t.same([next(), next()], [files[1], files[2]])
})
