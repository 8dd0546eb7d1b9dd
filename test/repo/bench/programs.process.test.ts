// The drill starts the benchmark's programs.
import t from 'tap'
import { node } from '../run-node.ts'

/** The holder takes no lock, so it needs no cluster. It exits when its input ends. */
const script = `import { startProgram } from './bench/peers/programs.ts'
  const load = JSON.stringify({ prefix: 'none', locks: 0, intervalMs: 0, ttlMs: 30_000 })
  const variables = { HOLDFAST_ENDPOINTS: 'http://127.0.0.1:1' }
  const holder = startProgram({ kind: 'holder', language: 'Node.js' }, [load], { variables })
  holder.on('exit', (status) => console.log('status', status))
  holder.stdin.end()`

t.test('a test that runs from source can start a program of the benchmark', async (t) => {
  t.match(node('--input-type=module', '--eval', script), {
    status: 0,
    stdout: /^status 0$/m,
  })
})
