// Evaluates the tiles of the dashboard with promtool. By Grafana's rules, a tile has the color of the highest threshold that
// its value reaches, and that of the lowest if it has no value.
import t from 'tap'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'
import { promtool } from '../../support/rule-tests.ts'

interface Panel {
  readonly type: string
  readonly title: string
  readonly targets: readonly { readonly expr: string; readonly instant?: boolean }[]
  readonly fieldConfig: { defaults: { thresholds: { steps: readonly { color: string; value: number | null }[] } } }
}

const panels: readonly Panel[] = JSON.parse(readFileSync(join(root, 'docs/monitoring/dashboard.json'), 'utf8')).panels
const tiles = panels.filter(({ type }) => type === 'stat')
const stepsOf = ({ fieldConfig }: Panel) => fieldConfig.defaults.thresholds.steps

t.test('every tile shows the present, and none is green without data', async (t) => {
  t.ok(tiles.length > 5)
  for (const tile of tiles) {
    t.ok(
      tile.targets.every(({ instant }) => instant),
      `${tile.title} uses instant queries`,
    )
    t.not(stepsOf(tile)[0]?.color, 'green', tile.title)
  }
})

/** A query with one series for each value of a tile that is red or green, whose labels are the title and the color. */
const colors = tiles
  .flatMap((tile) =>
    stepsOf(tile).flatMap(({ color, value }, index, steps) =>
      tile.targets.flatMap(({ expr }) => {
        const inStep = `(${expr}) >= ${value ?? '-Inf'} < ${steps[index + 1]?.value ?? '+Inf'}`
        return color === 'text' ? [] : `label_replace(count(${inStep}), "tile", "${tile.title}: ${color}", "", "")`
      }),
    ),
  )
  .join(' or ')
  .replaceAll('$job', 'holdfast')
  .replaceAll('$namespace', '')
  .replaceAll('$node', '.*')

/** One character for each node: `L` leads, `r` is ready, `u` is up but not ready, and `-` was the leader and is down. */
const expectedColors = {
  Lrr: ['Leader: green', 'Ready nodes: green'],
  '-Lr': ['Leader: green', 'Ready nodes: orange'],
  '--Lrr': ['Leader: green', 'Ready nodes: orange'],
  '--r': ['Leader: red', 'Ready nodes: red'],
  '--rr': ['Leader: red', 'Ready nodes: red'],
  uuu: ['Leader: red', 'Ready nodes: red'],
  '---': ['Leader: red', 'Ready nodes: red'],
}

function seriesOf(nodes: string): readonly { series: string; values: string }[] {
  return nodes.split('').flatMap((node, index) => {
    const now = { is_leader: Number(node === 'L'), ready: Number(node !== 'u'), voters: nodes.length, disk_low: 0 }
    const before = { ...now, is_leader: Number(node === '-'), ready: 1 }
    return (['is_leader', 'ready', 'voters', 'disk_low'] as const).map((name) => ({
      series: `holdfast_${name}{job="holdfast", instance="n${index}"}`,
      values: `${before[name]} ${node === '-' ? 'stale' : now[name]}`,
    }))
  })
}

t.test('the tiles are green in a healthy cluster, and red without a quorum', async (t) => {
  const tests = Object.entries(expectedColors).map(([nodes, expected]) => ({
    name: nodes,
    interval: '1m',
    input_series: seriesOf(nodes),
    promql_expr_test: [
      {
        expr: colors,
        eval_time: '1m',
        exp_samples: expected.map((tile) => ({ labels: `{tile="${tile}"}`, value: 1 })),
      },
    ],
  }))
  const file = join(t.testdir(), 'tiles.json')
  writeFileSync(file, JSON.stringify({ tests }))
  const { status, output } = promtool('test', 'rules', file)
  t.equal(status, 0, output)
})
