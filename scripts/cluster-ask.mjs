// For cluster.sh, because bash speaks no TLS: prints status and body of a GET, or nothing if there is no answer.
//
//   node scripts/cluster-ask.mjs URL
import { get } from 'node:https'
import { headers } from './cluster-key.mjs'

get(process.argv[2], { headers, agent: false, signal: AbortSignal.timeout(2000) }, (answer) => {
  process.stdout.write(`${answer.statusCode} `)
  answer.pipe(process.stdout)
}).on('error', () => {})
