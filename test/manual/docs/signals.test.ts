// Checks the signal handlers in the manual and the examples. systemd and Kubernetes stop a process with SIGTERM, but PM2
// and Ctrl-C use SIGINT. A program that misses its stop signal keeps its locks until they expire.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../../support/checkout.ts'

const files = ['docs', 'examples']
  .flatMap((directory) =>
    readdirSync(join(root, directory), { recursive: true, encoding: 'utf8' }).map((file) => join(directory, file)),
  )
  .concat('README.md', 'clients/python/README.md')
  .filter((file) => /\.(md|js|py|sh)$/.test(file))

/** The lines that handle SIGTERM in JavaScript, Python or a shell, or that advise doing so. */
const handlers = files.flatMap((file) =>
  readFileSync(join(root, file), 'utf8')
    .split('\n')
    .filter((line) => /['"]SIGTERM['"]|signal\.SIGTERM|\btrap .*TERM\b|\bon SIGTERM/.test(line) && !/kill\(/.test(line))
    .map((line) => `${file}: ${line}`),
)

t.test('every recipe and example that handles SIGTERM also handles SIGINT', async (t) => {
  for (const file of ['docs/guides/error-handling.md', 'docs/guides/deploying.md', 'examples/queue-workers/worker.js'])
    t.ok(
      handlers.some((line) => line.startsWith(file)),
      `the handler of ${file} was found`,
    )
  t.same(
    handlers.filter((line) => !/\b(SIG)?INT\b/.test(line)),
    [],
  )
})

t.test('no handler is removed after its first signal, since `npm start` can deliver it twice', async (t) => {
  t.same(
    handlers.filter((line) => line.includes('.once(')),
    [],
  )
})
