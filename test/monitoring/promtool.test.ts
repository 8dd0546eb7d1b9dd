// Checks the alerts and dashboard in docs/monitoring with promtool: `npm test -- monitoring`.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/compiled.ts'

function promtool(...words: readonly string[]) {
  const { status, stdout, stderr } = spawnSync('promtool', words, { cwd: root, encoding: 'utf8' })
  return { status, output: stdout + stderr }
}

t.test('each alert fires when it should, and not before', async (t) => {
  const { status, output } = promtool('test', 'rules', 'test/monitoring/alerts.test.yml')
  t.equal(status, 0, output)
})

t.test('Prometheus understands every query of the dashboard', async (t) => {
  const dashboard = readFileSync(join(root, 'docs/monitoring/dashboard.json'), 'utf8')
  const queries = [...dashboard.matchAll(/"expr": ("(?:[^"\\]|\\.)*")/g)].map(([, text = '']) =>
    String(JSON.parse(text)),
  )
  t.ok(queries.length > 15)
  // Substitute Grafana's variables, which Prometheus does not know.
  const rules = queries.map((query, n) => ({ record: `query:${n}`, expr: query.replaceAll('$__rate_interval', '1m') }))
  const file = join(t.testdir(), 'rules.json')
  writeFileSync(file, JSON.stringify({ groups: [{ name: 'dashboard', rules }] }))
  const { status, output } = promtool('check', 'rules', file)
  t.equal(status, 0, output)
})
