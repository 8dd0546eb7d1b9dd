// Runs a few cells of the table of endings. Only the cells of a crash wait, for one limit of 15 s and side by side.
import { join } from 'node:path'
import t from 'tap'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { runCells } from './cells.ts'
import { programDirectory } from './commands.ts'
import { observe } from './observation.ts'
import { cellNamed } from './table.ts'
import { resultOf, violationsOf } from './verdict.ts'

const { url } = (await ProcessCluster.start(t, 1)).node('n1')

const titles = [
  'Python: error, leader, blocked',
  'asyncio: error, schedule, obeys',
  'Go: error, session, blocked',
  'Java: other-exit, partitions, blocked',
  'Node.js: triggered-handler, leader, obeys',
  'Node.js: installed-handler SIGTERM, session, obeys',
  'asyncio: triggered-handler, lock, obeys',
  'Python: signal SIGINT, partitions, obeys',
]
runCells(t, url, titles.map(cellNamed))

t.test('a careless program fails the checks of its lock, its report and its error', async (t) => {
  const cell = cellNamed('Python: error, lock, blocked')
  const observation = await observe(t, cell, [process.execPath, join(programDirectory, 'careless.ts')], url)
  t.equal(resultOf(observation), 'Exits')
  t.strictSame(violationsOf(observation, cell.row), [
    'a rival got the lock while the work ran',
    'the lock was released although the work never returned',
    'close reported its end while the work ran',
    'the error was not printed',
    'the error was not printed at once',
    'the exit code does not fit the ending',
  ])
})
