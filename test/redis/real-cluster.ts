// Real node processes with their Redis and Sentinel ports, and the programs of the Redis pages run against them.
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Test } from 'tap'
import { readFileSync } from 'node:fs'
import { redisPages } from '../support/docs/pages.ts'
import { root } from '../support/compiled.ts'
import { spawnForTest } from '../support/processes/end-with-test.ts'
import { freePortRange, ProcessCluster } from '../support/processes/process-cluster.ts'
import type { ClusterNode } from '../support/processes/process-cluster.ts'

/** Only Debian's own Python finds Debian's packages. `currentPython` has the libraries of conda-forge. */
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
    `cd "$(mktemp -d)"; echo "$0" > main.go; GO111MODULE=off GOPATH=/usr/share/gocode CGO_ENABLED=0 go build -o main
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

/** Prepares three nodes without starting them. */
export async function prepareRedisCluster(t: Test) {
  const cluster = await ProcessCluster.prepare(t, 3)
  const [redisBase, sentinelBase] = [await freePortRange(3), await freePortRange(3)]
  const redisPort = ({ id }: ClusterNode) => redisBase + Number(id.slice(1))
  const sentinelPort = ({ id }: ClusterNode) => sentinelBase + Number(id.slice(1))

  function start(node: ClusterNode, flags: Readonly<Record<string, string>> = {}): void {
    node.start({ redis: `127.0.0.1:${redisPort(node)}`, sentinel: `127.0.0.1:${sentinelPort(node)}`, ...flags })
  }

  /** Starts a documented program, with this cluster's ports instead of the default ones. */
  function run(t: Test, { language, text }: Program, environment: Readonly<Record<string, string>> = {}) {
    const source = text.replaceAll(/\b7([34])0([123])\b/g, (_, kind, number) =>
      String((kind === '3' ? redisBase : sentinelBase) + Number(number)),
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

  return { cluster, redisPort, sentinelPort, start, run }
}
