// Runs the programs of the manual's Redis pages.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Test } from 'tap'
import { root } from '../support/compiled.ts'
import { redisPages } from '../support/docs/pages.ts'
import { spawnForTest } from '../support/processes/end-with-test.ts'
import { until } from '../support/processes/process-cluster.ts'

/** Debian's Python and Go match Debian's libraries, unlike others in PATH. `currentPython` has the libraries of conda-forge. */
const interpreters = {
  sh: ['bash', '-ec'],
  js: [process.execPath, '--input-type=module', '-e'],
  python: ['/usr/bin/python3', '-u', '-c'],
  currentPython: [join(root, 'node_modules/.cache/holdfast-python/redis/bin/python'), '-u', '-c'],
  php: ['php', '-d', 'error_reporting=E_ALL&~E_DEPRECATED', '-r'],
  ruby: ['ruby', '-e', '$stdout.sync = true', '-e'],
  // Go compiles only files. Debian installs its libraries for GOPATH mode.
  go: [
    'bash',
    '-ec',
    `cd "$(mktemp -d)"; echo "$0" > main.go; GO111MODULE=off GOPATH=/usr/share/gocode CGO_ENABLED=0 GOROOT= /usr/bin/go build -o main
     exec 3< main; rm -r "$PWD"; exec /proc/self/fd/3`,
  ],
} as const

export interface Program {
  readonly language: keyof typeof interpreters
  readonly text: string
}

/** Returns the programs directly below a heading of the Redis pages. */
export function programsBelow(heading: string): readonly [Program, ...Program[]] {
  const sections = redisPages.flatMap((page) => readFileSync(join(root, page), 'utf8').split(/^#{2,} /m))
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? ''
  const [first, ...others] = [...section.matchAll(/^```(sh|js|python|php|ruby|go)\n(?:<\?php\n)?(.*?)^```$/gms)].map(
    ([, language, text]) => ({ language, text }) as Program,
  )
  if (first === undefined) throw new Error(`no Redis page has a program below "${heading}"`)
  return [first, ...others]
}

const readLine = {
  sh: 'read -r _',
  js: 'await new Promise((resolve) => process.stdin.on("end", resolve).resume())',
  python: 'input()',
  currentPython: 'input()',
  php: 'fgets(STDIN);',
  ruby: '$stdin.gets',
  go: 'fmt.Scanln()',
}

/** Returns the port of a test for the documented port of the node with this number. */
type PortOf = (kind: 'redis' | 'sentinel', number: number) => number

export function programsAt(portOf: PortOf) {
  function run(t: Test, { language, text }: Program, environment: Readonly<Record<string, string>> = {}) {
    const source = text.replaceAll(/\b7([34])0([123])\b/g, (_, kind, number) =>
      String(portOf(kind === '3' ? 'redis' : 'sentinel', Number(number))),
    )
    const [command, ...args] = interpreters[language]
    const child = spawnForTest(command, [...args, source], { cwd: root, env: { ...process.env, ...environment } })
    t.teardown(() => void child.kill('SIGKILL'))
    const lines: string[] = []
    let errors = ''
    createInterface({ input: child.stdout }).on('line', (line) => lines.push(line))
    child.stderr.on('data', (chunk) => (errors += chunk))
    const ended = once(child, 'close').then(([code]) => ({ code, output: lines.join('\n'), errors }))
    return { child, lines, ended }
  }

  /** Starts a program that stays in its critical section until `finish`. */
  function startHolder(t: Test, heading: string, name = 'invoices', edit = (text: string) => text) {
    const [{ text, language: documented }] = programsBelow(heading.replace(/^current /, ''))
    const language = heading.startsWith('current ') ? 'currentPython' : documented
    const paused = text.replace(/^([ \t]*).*holding the lock.*$/m, `$&\n$1${readLine[language]}`)
    const { child, lines, ended } = run(t, { language, text: edit(paused.replaceAll('invoices', name)) })
    const holds = () => lines.some((line) => line.startsWith('holding the lock'))
    return {
      lines,
      ended,
      holds,
      async acquired() {
        await until(`${heading} holds the lock`, async () => holds() || child.exitCode !== null)
        if (!holds()) throw new Error(`${heading} has ended: ${JSON.stringify(await ended)}`)
      },
      async finish() {
        child.stdin.end('\n')
        const { code, output, errors } = await ended
        t.equal(code, 0, `${heading} ends normally\n${output}\n${errors}`)
      },
    }
  }

  return { run, startHolder }
}
