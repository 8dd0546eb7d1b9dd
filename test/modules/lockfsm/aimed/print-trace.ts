// Prints each entry of the aimed history whose seed is the argument, and its effects, as one line of JSON each.
import { recordedVersion, traceOf } from './trace.ts'

for (const { entry, effects } of traceOf(Number(process.argv[2]), { lastVersion: recordedVersion })) {
  console.log(JSON.stringify(entry))
  console.log(JSON.stringify(effects))
}
