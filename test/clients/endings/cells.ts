// Runs cells of the table side by side, against one node.
import type { Test } from 'tap'
import { prepareCommand } from './commands.ts'
import type { Command } from './commands.ts'
import { observe } from './observation.ts'
import type { Cell, Client } from './table.ts'
import { resultOf, violationsOf } from './verdict.ts'

/** Most cells only wait, so memory limits their number. */
const concurrentCells = 40
/** With empty caches, Go first compiles the standard library. */
const timeout = 900_000

export function runCells(t: Test, url: string, cells: readonly Cell[]): void {
  t.setTimeout(0)
  t.jobs = concurrentCells
  const commands = new Map<Client, Promise<Command>>()
  const commandOf = (client: Client) => commands.getOrInsertComputed(client, () => prepareCommand(t, client))

  for (const cell of cells) {
    void t.test(cell.title, { timeout }, async (t) => {
      const observation = await observe(t, cell, await commandOf(cell.client), url)
      const found = { result: resultOf(observation), violations: violationsOf(observation, cell.row) }
      t.strictSame(found, { result: cell.result, violations: [] }, cell.result, { observation })
    })
  }
}
