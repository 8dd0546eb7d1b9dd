// The manual states the table of endings that the other tests of this directory run. For scheduled runs, it states the rules
// of a drain instead of their two columns.
import t from 'tap'
import { sectionOf } from '../../support/docs/pages.ts'
import { cells, clients, columns, rows } from './table.ts'

const printedColumns = 2

t.test("the manual's table of endings is that of the tests", async (t) => {
  const [table = ''] = sectionOf('docs/reference/clients.md', 'Endings').match(/^(\|.*\n)+/m) ?? []
  const lines = table.match(/^\| (?!-).*/gm) ?? []
  const printed = lines.map((line) => line.slice('| '.length, -' |'.length).split(' | '))
  const titles = columns.slice(0, printedColumns).map(({ title }) => title)
  const header = ['Ending', 'Clients', ...titles, 'The error is printed']
  const body = rows.map((row) => [
    row.ending.title,
    row.clients.length === clients.length ? 'All' : row.clients.join(', '),
    ...row.results.slice(0, printedColumns),
    row.error ?? '',
  ])
  t.strictSame(printed, [header, ...body])
})

t.test('each cell has one expected result', async (t) => {
  t.equal(new Set(cells.map(({ title }) => title)).size, cells.length)
})
