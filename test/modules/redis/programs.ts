// Runs the programs of the manual's pages on Redis libraries.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Test } from 'tap'
import { root } from '../../support/checkout.ts'
import { redisPages } from '../../support/docs/pages.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'

const packages = join(root, 'test/modules/redis/packages')
const jars = join(root, 'node_modules/.cache/holdfast-redis-java/*')
/** Optimizing go-redis would take most of a minute. */
const goFlags = `-gcflags='github.com/redis/...=-N -l'`
const javaFlags = '-XX:TieredStopAtLevel=1 -Xshare:auto -XX:+UseSerialGC -XX:-UsePerfData'

/** Debian's Python matches Debian's libraries, unlike others in PATH. `currentPython` has the libraries from PyPI. */
const interpreters = {
  sh: ['bash', '-ec'],
  js: [process.execPath, '--input-type=module', '-e'],
  python: ['/usr/bin/python3', '-u', '-c'],
  currentPython: [join(root, 'node_modules/.cache/holdfast-python/venv-redis/bin/python'), '-u', '-c'],
  php: ['php', '-d', 'error_reporting=E_ALL&~E_DEPRECATED', '-r'],
  ruby: ['ruby', '-e', '$stdout.sync = true', '-e'],
  // Go and Java compile only files.
  go: [
    'bash',
    '-ec',
    `cd "$(mktemp -d)"; echo "$0" > main.go; CGO_ENABLED=0 go -C '${packages}' build ${goFlags} -o "$PWD/main" "$PWD/main.go"
     exec 3< main; rm -r "$PWD"; exec /proc/self/fd/3`,
  ],
  java: [
    'bash',
    '-ec',
    `file=$(mktemp); echo "$0" > "$file"; exec 3< "$file"; rm "$file"
     exec java ${javaFlags} --source 17 -cp '${jars}' /proc/self/fd/3`,
  ],
} as const

export interface Program {
  readonly language: keyof typeof interpreters
  readonly text: string
}

/** Returns the programs directly below a heading, on either page. */
export function programsBelow(heading: string): readonly [Program, ...Program[]] {
  const manual = redisPages.map((page) => readFileSync(join(root, page), 'utf8')).join('')
  const sections = manual.split(/^#{2,} /m).filter((text) => text.startsWith(`${heading}\n`))
  const blocks = [...sections.join('').matchAll(/^```(sh|js|python|php|ruby|go|java)\n(?:<\?php\n)?(.*?)^```$/gms)]
  const [first, ...others] = blocks.map(
    ([, language, text = '']) =>
      ({ language, text: language === 'java' ? inApplication(text, manual) : text }) as Program,
  )
  if (first === undefined) throw new Error(`the manual has no Redis program below "${heading}"`)
  return [first, ...others]
}

/** Completes a Java class of the manual with its imports, and with a Spring Boot application that has the manual's properties. */
function inApplication(text: string, manual: string): string {
  const [, properties = ''] = /^```properties\n(.*?)^```$/ms.exec(manual) ?? []
  return sourceOf('Application.java').replace('PROPERTIES', properties) + text
}

export function sourceOf(file: string): string {
  return readFileSync(join(packages, file), 'utf8')
}

const readLine = {
  sh: 'read -r _',
  js: 'await new Promise((resolve) => process.stdin.on("end", resolve).resume())',
  python: 'input()',
  currentPython: 'input()',
  php: 'fgets(STDIN);',
  ruby: '$stdin.gets',
  go: 'fmt.Scanln()',
  java: 'Application.readLine();',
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
