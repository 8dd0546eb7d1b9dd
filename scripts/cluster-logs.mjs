// Formats a node's JSON log lines from stdin for a terminal, with level names and readable times. Other lines pass
// through unchanged.
import { createInterface } from 'node:readline'
import { printable } from '../build/src/cli/output/table.js'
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
