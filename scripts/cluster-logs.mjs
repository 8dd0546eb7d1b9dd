// Makes the log lines of a node readable, for people at a terminal: names of levels, and times as on a clock. Reads
// stdin; a line that is not from a node's log stays as it is.
import { createInterface } from 'node:readline'
import { printable } from '../build/src/cli/table.js'
import { formatLine } from '../build/src/telemetry/log-lines.js'

for await (const line of createInterface({ input: process.stdin })) console.log(printable(readable(line)))

function readable(line) {
  try {
    const fields = JSON.parse(line)
    return 'msg' in fields ? formatLine(fields, 'text') : line
  } catch {
    return line
  }
}
