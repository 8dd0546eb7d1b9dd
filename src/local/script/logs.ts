// `cluster.sh logs`: prints the end of the nodes' logs. On a terminal, the JSON lines are formatted as text.
import { existsSync } from 'node:fs'
import { isatty } from 'node:tty'
import { printable } from '../../cli/output/table.ts'
import { formatLine } from '../../telemetry/log-lines.ts'
import { filesOf } from '../cluster/layout.ts'
import type { Layout } from '../cluster/layout.ts'
import { lastLogLines } from '../cluster/readiness.ts'
import { say } from './messages.ts'

const linesOfOneNode = 100
const linesOfEachNode = 20

export function showLog(layout: Layout, node: number): void {
  if (existsSync(filesOf(layout, node).log)) sayLines(lastLogLines(layout, node, linesOfOneNode))
  else say(`n${node} has no log yet`)
}

export function showAllLogs(layout: Layout): void {
  for (const node of layout.nodes) {
    say(`==> n${node}`)
    sayLines(lastLogLines(layout, node, linesOfEachNode))
  }
}

function sayLines(lines: readonly string[]): void {
  for (const line of lines) say(isatty(1) ? formatForTerminal(line) : line)
}

/** A line that is not in the format of the log keeps its text. */
export function formatForTerminal(line: string): string {
  try {
    const fields = JSON.parse(line)
    return printable('msg' in fields ? formatLine(fields, 'text') : line)
  } catch {
    return printable(line)
  }
}
