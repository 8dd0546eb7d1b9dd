// Every seed that once failed runs with every `npm test`, twice, which must give the same run.
import t from 'tap'
import { runTwice } from './runner/run.ts'
import { readCorpus } from './scenario/corpus.ts'

// It takes a minute on one core, which others may use as well.
t.setTimeout(600_000)

t.test('seeds that once failed pass', async (t) => {
  for (const { seed, only, found } of readCorpus()) t.ok(runTwice(seed, { only }).operations > 0, `${seed}: ${found}`)
})
