// Runs the commands of "Secure a new cluster" and "Set up Prometheus and Grafana" as they are written. Each host has its
// own network namespace and home directory. Only `ssh` and `scp` are substitutes: they act on those directories.
import assert from 'node:assert/strict'
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { NamespacedNetwork } from '../../chaos/namespaced-network.ts'
import { exitWithParent } from '../../chaos/sandbox.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { pathWithCli } from '../../support/docs/pages.ts'
import { root } from '../../support/compiled.ts'

exitWithParent()
const [directory = ''] = process.argv.slice(2)

function stepsBelow(page: string, heading: string): readonly string[] {
  const sections = readFileSync(join(root, page), 'utf8').split(/^## /m)
  const section = sections.find((text) => text.startsWith(heading)) ?? ''
  return [...section.matchAll(/^ {3}```console\n(.*?)^ {3}```$/gms)].map(([, text = '']) => text.replace(/^ {3}/gm, ''))
}

const steps = [
  ...stepsBelow('docs/operations/security.md', 'Secure a new cluster'),
  ...stepsBelow('docs/operations/monitoring.md', 'Set up Prometheus and Grafana'),
]
const [certificates = '', keys = '', copy = '', serve = '', check = '', scrape = ''] = steps
assert.equal(steps.length, 6)

const { nodes } = await NamespacedNetwork.create({ size: 3, directory, program: null })
const hosts = nodes.map(({ id, place }, position) => ({ id, ip: place.host, name: `locks${position + 1}.example` }))
// The sandbox has its own mounts, so this changes nothing outside it.
writeFileSync(
  join(directory, 'hosts'),
  `127.0.0.1 localhost\n${hosts.map(({ ip, name }) => `${ip} ${name}\n`).join('')}`,
)
execFileSync('mount', ['--bind', join(directory, 'hosts'), '/etc/hosts'])
const PATH = pathWithCli(directory)
const install = (name: string, script: string) =>
  writeFileSync(join(directory, 'bin', name), `#!/bin/bash\n${script}\n`, { mode: 0o755 })
install('ssh', `cd "${directory}/$1" && umask 022 && "\${@:2}"`)
install('scp', `to=\${*: -1}; umask 022 && cp "\${@:1:$#-1}" "${directory}/\${to/://}"`)
const machines = ['workstation', ...hosts.map(({ name }) => name)]
for (const machine of machines) mkdirSync(join(directory, machine))
process.umask(0o022)

const at = (machine: string) => ({ cwd: join(directory, machine), env: { PATH, HOME: join(directory, machine) } })

function run(script: string): string {
  const { status, stdout, stderr } = spawnSync('bash', ['-ec', script], { ...at('workstation'), encoding: 'utf8' })
  assert.equal(status, 0, `${script}\n${stdout}${stderr}`)
  return stdout
}

run(certificates + keys + copy)

const logs = hosts.map(({ id, name }, position) => {
  const script = serve.replace(/^n=1$/m, `n=${position + 1}`)
  const node = spawn('nsenter', [`--net=/run/netns/${id}`, 'bash', '-ec', script], at(name))
  const log = { text: '' }
  for (const stream of [node.stdout, node.stderr]) stream.on('data', (text: Buffer) => (log.text += text.toString()))
  node.on('exit', () => assert.fail(`${id} has exited:\n${log.text}`))
  return log
})
await until('all nodes know a leader', async () => logs.every(({ text }) => text.includes('is the leader')))

const checked = run(`umask 077\n${check}`)
assert.deepEqual(checked.match(/(?<=^n\d +)\w+/gm)?.sort(), ['follower', 'follower', 'leader'], checked)
assert.match(checked, /admin.*administer/s)
// With one endpoint, the CLI must reach the others at the addresses that they advertise.
const variables = check.replace(/^holdfast .*\n/gm, '')
const alone = run(`${variables}holdfast status --endpoints https://locks1.example:7100`)
assert.equal(alone.match(/^n\d +(leader|follower)/gm)?.length, 3, alone)
assert.equal(run(`${variables}HOLDFAST_KEY_FILE=billing.key holdfast run billing/x -- echo held`), 'held\n')
for (const { text } of logs) assert.doesNotMatch(text, /"level":[56]0|certificate|non-loopback/)

for (const machine of machines) {
  for (const name of readdirSync(join(directory, machine), { recursive: true, encoding: 'utf8' })) {
    const stats = statSync(join(directory, machine, name))
    assert.equal((stats.mode & 0o777).toString(8), stats.isDirectory() ? '700' : '600', `${machine}: ${name}`)
  }
}

copyFileSync(join(root, 'docs/monitoring/alerts.yml'), join(directory, 'workstation/alerts.yml'))
spawn('bash', ['-ec', scrape], { ...at('workstation'), stdio: 'ignore' })
const query = `http://127.0.0.1:9090/api/v1/query?query=${encodeURIComponent('count(holdfast_certificate_expires_timestamp_seconds)')}`
await until(
  'Prometheus has both certificates of all three nodes',
  async () => (await (await fetch(query)).text()).includes(',"6"]'),
  500,
)
console.log('the guide ends with a healthy cluster, an admin key, private files and three scraped nodes')
process.exit(0)
