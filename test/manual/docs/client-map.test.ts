// Checks the files and links in clients/ARCHITECTURE.md, the map of the four clients.
import t from 'tap'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { deadLinks } from '../../support/docs/links.ts'
import { read } from '../../support/sources.ts'

const map = 'clients/ARCHITECTURE.md'

/** Returns the rows of the table whose first heading is `subject`, including the row of headings. */
function tableOf(subject: string): string[][] {
  const blocks = read(map).trim().split('\n\n')
  const table = blocks.find((block) => block.startsWith(`| ${subject} |`)) ?? ''
  return table
    .split('\n')
    .filter((line) => !line.startsWith('| ---'))
    .map((line) =>
      line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim()),
    )
}

function pathsIn(cell: string): string[] {
  return [...cell.matchAll(/`([^`]+)`/g)].map(([, path = '']) => path)
}

t.test('every duty names existing files in every client, or says that the client has none', async (t) => {
  const directories = new Map(tableOf('Client').map(([client, directory = '']) => [client, pathsIn(directory).join()]))
  const [[, ...clients] = [], ...rows] = tableOf('Duty')
  t.same(clients, ['Node.js', 'Python', 'Go', 'Java'])
  const duties = rows.filter(([duty = '']) => !duty.startsWith('**'))
  t.ok(duties.length > 20, 'duties were found')
  const faults: string[] = []
  for (const [duty, ...cells] of duties) {
    for (const [column, client] of clients.entries()) {
      const cell = cells[column] ?? ''
      const files = pathsIn(cell).map((path) => `${directories.get(client)}/${path}`)
      if (files.length === 0 && cell !== 'None') faults.push(`${duty} names no file for ${client}`)
      for (const file of files) if (!existsSync(join(root, file))) faults.push(`${duty} names the missing ${file}`)
    }
  }
  t.same(faults, [])
})

t.test('the links between the map and the notes of each client are alive', async (t) => {
  const notes = ['python', 'go', 'java'].map((client) => `clients/${client}/ARCHITECTURE.md`)
  t.same(deadLinks(root, [map, ...notes]), [])
})
