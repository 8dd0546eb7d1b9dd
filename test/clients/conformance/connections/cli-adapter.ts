// The adapter for the CLI, with only what the connection cases, nginx.ts and the network histories need. Its argument is
// the CLI's program.
import { createInterface } from 'node:readline'
import { spawnForTest } from '../../../support/processes/end-with-test.ts'
import type { EnvironmentCommand, EnvironmentStart, Line } from '../protocol.ts'

const [program = ''] = process.argv.slice(2)

/** The work prints its reports, and returns after SIGUSR1. */
const work = `
  sleep 600 &
  trap 'kill $!; exit 0' USR1
  trap 'echo stopped $HOLDFAST_TOKEN $$; exit 1' TERM
  echo started $HOLDFAST_TOKEN $$
  wait`

/** The process of each work by its token, and the latest one of each cell by the cell's name. */
const pids = new Map<number | string, number>()

function argumentsOf({
  recipe,
  lock,
  cron = '',
  catchUpMs = 0,
  count,
  timeoutMs,
}: EnvironmentStart): readonly string[] {
  if (recipe === 'schedule') return ['schedule', lock, cron, '--catch-up', `${catchUpMs}ms`]
  if (recipe === 'partitions') return ['work', lock, '-n', String(count)]
  return ['run', lock, ...(timeoutMs === undefined ? ['--wait', '60s'] : ['--wait', '1s', `--timeout=${timeoutMs}ms`])]
}

function run({ cell, ...start }: Line<EnvironmentStart>): void {
  const write = (fields: object): void => console.log(JSON.stringify({ cell, ...fields }))
  const grace = start.graceMs === undefined ? [] : [`--grace=${start.graceMs}ms`]
  const args = [...argumentsOf(start), `--ttl=${start.ttlMs}ms`, ...grace, '--', 'sh', '-c', work]
  const child = spawnForTest(process.execPath, [program, ...args], {})
  let message = ''
  createInterface({ input: child.stderr }).on('line', (line) => {
    message += `${line}\n`
    console.error(line)
    if (line.includes('missed')) write({ report: 'error', code: 'run_missed', message: line })
    else if (start.recipe !== 'withLock' && line.includes('bad_answer'))
      write({ report: 'error', code: 'bad_answer', message: line })
  })
  createInterface({ input: child.stdout }).on('line', (line) => {
    const [report, token, pid] = line.split(' ')
    pids.set(Number(token), Number(pid))
    pids.set(cell, Number(pid))
    write({ report, token: Number(token) })
  })
  child.on('close', (exitCode) =>
    write({ report: 'settled', ...(exitCode === 0 ? { code: null } : { code: `exit code ${exitCode}`, message }) }),
  )
}

function endWork(key: number | string): void {
  const pid = pids.get(key)
  if (pid === undefined) throw new Error(`no work has started for ${key}`)
  process.kill(pid, 'SIGUSR1')
}

console.log(JSON.stringify({ recipes: [], features: ['environment'] }))
for await (const text of createInterface({ input: process.stdin })) {
  const line: Line<EnvironmentCommand> = JSON.parse(text)
  if (line.command === 'start') run(line)
  else endWork(line.token ?? line.cell)
}
process.exit()
