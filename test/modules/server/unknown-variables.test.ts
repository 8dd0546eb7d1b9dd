import t from 'tap'
import { unknownVariableWarnings } from '../../../src/server/unknown-variables.ts'
import { clientVariables } from '../../../scripts/reference/configuration.ts'

const warningsFor = (...names: string[]) =>
  unknownVariableWarnings(Object.fromEntries(names.map((name) => [name, 'secret'])))

t.test('a misspelled variable gets a warning with the nearest name, and without its value', async (t) => {
  const names = [
    'HOLDFAST_ACCES_FILE',
    'holdfast_access_file',
    '\ufeffHOLDFAST_ACCESS_FILE',
    'export HOLDFAST_ACCESS_FILE',
  ]
  for (const name of names) {
    const [warning] = warningsFor(name)
    t.match(warning, /^the environment variable "[ -~]+" is unknown .* is HOLDFAST_ACCESS_FILE\)$/, name)
    t.notMatch(warning, 'secret')
  }
})

t.test('variables of the node, the client and other programs get no warning', async (t) => {
  t.same(warningsFor('HOLDFAST_ID', 'HOLDFAST_NO_BOOTSTRAP', 'HOLDFAST_KEY_FILE', 'HOLDFAST_HTTP_BASE', 'PATH'), [])
})

t.test('variables that Kubernetes injects for a service get no warning, unless there is no such service', async (t) => {
  const suffixes = ['SERVICE_HOST', 'SERVICE_PORT', 'SERVICE_PORT_HTTPS', 'PORT', 'PORT_7100_TCP', 'PORT_7100_TCP_PORT']
  for (const service of ['HOLDFAST', 'HOLDFAST_PEERS', 'HOLDFAST_REDIS'])
    t.same(warningsFor(...suffixes.map((suffix) => `${service}_${suffix}`)), [])
  t.equal(warningsFor('HOLDFAST_PORT').length, 1)
})

t.test('no documented variable of the clients gets a warning', async (t) => {
  t.same(warningsFor(...clientVariables.map(([name]) => name)), [])
})
