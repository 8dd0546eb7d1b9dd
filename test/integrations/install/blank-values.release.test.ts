// Helm removes a blank value together with its default, and `--reuse-values` omits those that a later chart has added.
// Neither may change a deployment silently.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { directory, run, template } from './chart.ts'

type Values = Readonly<Record<string, unknown>>

/** These values enable every feature, and generate nothing random. */
const given = {
  'tls.source': 'existing',
  'access.existingSecret': 'access',
  'redis.enabled': true,
  'monitoring.rules': true,
  'backup.enabled': true,
  'backup.claim': 'backups',
  'backup.keySecret': 'backup',
}
const flagOf = (values: Values): string =>
  Object.entries(values)
    .map(([path, value]) => `--set ${path}=${String(value)}`)
    .join(' ')

/** Returns the paths of all values and sections in a chart's `values.yaml`. */
async function pathsIn(chart: string): Promise<readonly string[]> {
  const copy = join(directory, 'paths')
  await run(`mkdir -p '${copy}/templates'; cp '${chart}'/{Chart,values}.yaml '${copy}'`)
  writeFileSync(join(copy, 'templates/values.yaml'), '{{ toJson .Values }}')
  const values = JSON.parse(/^\{.*/m.exec(await run(`helm template '${copy}'`))?.[0] ?? '')
  const paths = (section: unknown): string[] =>
    Object.entries(typeof section === 'object' ? (section ?? {}) : {}).flatMap(([key, value]) => [
      key,
      ...paths(value).map((path) => `${key}.${path}`),
    ])
  return paths(values)
}

t.test('every blank value gets its default, or is rejected with its name', async (t) => {
  const expected = await run(`${template} ${flagOf(given)}`)
  const paths = await pathsIn('deploy/helm')
  t.ok(paths.includes('backup.keep'))
  for (const path of paths.filter((each) => !(each in given) && !each.startsWith('resources'))) {
    const output = await run(`${template} ${flagOf({ ...given, [path]: null })} 2>&1 || true`)
    const rejection = new RegExp(`(?:schema|checks.yaml).*${path.split('.').at(-1)}`, 's')
    if (output.startsWith('Error')) t.match(output, rejection, `${path} is rejected`)
    else t.equal(output, expected, `${path} gets its default`)
  }
  t.match(await run(`! ${template} --set tls.source=null 2>&1`), /tls.*source/s)
})

t.test('a blank value of a feature that is not used is accepted', async (t) => {
  await t.resolves(run(`${template} --set backup.keep=null,backup.schedule=null,tls.webSecret=null`))
})

t.test('a blank request or limit removes it, with a warning', async (t) => {
  const install = (flags: string): Promise<string> =>
    run(`${template.replace('template', 'install --dry-run=client')} ${flagOf(given)} ${flags}`)
  t.notMatch(await install(''), 'is blank')
  for (const path of ['resources.limits', 'resources.limits.memory'])
    t.same((await install(`--set ${path}=null`)).match(/\S+(?= is blank)/g), ['resources.limits.memory'])
  t.same((await install('--set resources=null')).match(/\S+(?= is blank)/g), [
    'resources.requests.cpu',
    'resources.requests.memory',
    'resources.limits.memory',
  ])
})

t.test("the first chart's values, as `--reuse-values` passes them on, render the same objects", async (t) => {
  const copy = join(directory, 'reused')
  await run(`cp -r deploy/helm '${copy}'; git show 1054e690:deploy/helm/values.yaml >'${copy}/values.yaml'`)
  const command = `${template} ${flagOf(given)}`
  t.equal(await run(command.replace('deploy/helm', copy)), await run(command))
})
