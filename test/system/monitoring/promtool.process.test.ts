// Checks the alerts and dashboard in docs/monitoring with promtool: `npm test -- monitoring`.
import t from 'tap'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { healthySeries, promtool } from '../../support/rule-tests.ts'

const alertsFile = join(root, 'docs/monitoring/alerts.yml')

t.test('each alert fires when it should, and not before', async (t) => {
  const { status, output } = promtool('test', 'rules', 'test/system/monitoring/alerts.test.yml')
  t.equal(status, 0, output)
})

// promtool.release.test.ts evaluates the alerts beside other clusters.
t.test('every aggregation and join in the alerts keeps the labels that identify a cluster', async (t) => {
  // The result of `absent` has no namespace.
  const rules = readFileSync(alertsFile, 'utf8').replace('on (job) absent', '')
  const operators = rules.match(/\b(sum|max|min|count|avg|on) ?(by )?\([^)]*/g) ?? []
  t.ok(operators.length > 10)
  t.strictSame(
    operators.filter((operator) => !/^(\w+ by|on) \(job, namespace\b/.test(operator)),
    [],
  )
})

t.test('the healthy cluster has every metric that the alerts use', async (t) => {
  const used = new Set(readFileSync(alertsFile, 'utf8').match(/\bholdfast_\w+/g))
  for (const { name } of healthySeries) used.delete(name)
  t.same([...used], [])
})

t.test('Prometheus understands every query of the dashboard, and each selects one cluster', async (t) => {
  const dashboard = readFileSync(join(root, 'docs/monitoring/dashboard.json'), 'utf8')
  const queries = [...dashboard.matchAll(/"expr": ("(?:[^"\\]|\\.)*")/g)].map(([, text = '']) =>
    String(JSON.parse(text)),
  )
  t.ok(queries.length > 15)
  const unscoped = /\b(?:holdfast|process|nodejs)_\w+\b(?!\{job="\$job", namespace="\$namespace"[,}])/
  t.same(
    queries.filter((query) => unscoped.test(query)),
    [],
  )
  // Substitute Grafana's variables, which Prometheus does not know.
  const rules = queries.map((query, n) => ({ record: `query:${n}`, expr: query.replaceAll('$__rate_interval', '1m') }))
  const file = join(t.testdir(), 'rules.json')
  writeFileSync(file, JSON.stringify({ groups: [{ name: 'dashboard', rules }] }))
  const { status, output } = promtool('check', 'rules', file)
  t.equal(status, 0, output)
})
