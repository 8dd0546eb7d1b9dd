// Parses compose.yaml and its Redis override with Docker Compose, and runs its services in simulated containers.
import t from 'tap'
import { until } from '../../support/processes/process-cluster.ts'
import { ContainerNetwork } from './containers.ts'
import type { Container } from './containers.ts'

interface Service {
  readonly environment: Record<string, string>
  readonly volumes: readonly { source: string; target: string }[]
  readonly ports: readonly { host_ip: string; published: string; target: number }[]
  readonly healthcheck: { readonly test: readonly string[] }
}

t.setTimeout(300_000)

const network = await ContainerNetwork.create(t)
const names = ['n1', 'n2', 'n3'] as const
type Name = (typeof names)[number]
const resolve = async (files: string): Promise<Record<Name, Service>> =>
  JSON.parse(await network.shell(`COMPOSE_FILE=${files} docker-compose config --format json`)).services
const services = await resolve('compose.yaml:deploy/compose/redis.yaml')

function start(host: Name): Promise<Container> {
  return network.start({ host, variables: services[host].environment, mounts: services[host].volumes })
}

function checkHealth(container: Container): Promise<string> {
  const [, ...words] = services.n1.healthcheck.test
  return container.shell(words.map((word) => JSON.stringify(word)).join(' '))
}

t.test('the Redis ports are off without the override', async (t) => {
  t.notMatch(JSON.stringify(await resolve('compose.yaml')), /HOLDFAST_(REDIS|SENTINEL)/)
})

t.test('the services become healthy, grant locks inside and outside, and survive the loss of one', async (t) => {
  t.same(Object.keys(services), names)
  for (const name of names)
    for (const { host_ip, published, target } of services[name].ports) {
      t.equal(host_ip, '127.0.0.1', 'nodes without keys are not offered to the network')
      network.serve(['socat', `TCP-LISTEN:${published},bind=${host_ip},fork`, `TCP:${name}:${target}`])
    }
  const n1 = await start('n1')
  await until('n1 listens', () => network.shell('curl -fs 127.0.0.1:7101/healthz'))
  await t.rejects(checkHealth(n1), /ended with/, 'alone it is not healthy')
  const n2 = await start('n2')
  const n3 = await start('n3')
  for (const node of [n1, n2, n3]) await until('it is healthy', () => checkHealth(node))

  t.equal(await n1.shell('holdfast run hello -- echo held'), 'held')
  t.equal(await n1.shell('holdfast run --endpoints n1:7100,n2:7100,n3:7100 hello -- echo held'), 'held')
  for (const origin of ['http://127.0.0.1:7102', 'http://localhost:7102'])
    await t.resolves(
      network.shell(`curl -fsX POST -H 'origin: ${origin}' ${origin}/v1/sessions`),
      'the console may act',
    )

  const underForeignName = "curl -s -H 'host: page.example' 127.0.0.1:7102/v1/locks"
  t.match(await network.shell(underForeignName), 'foreign_origin', 'a web page cannot read the published port')

  const master = await network.shell('redis-cli -p 7402 SENTINEL get-master-addr-by-name holdfast')
  t.match(master, /^127\.0\.0\.1\n730[123]$/)
  t.equal(await network.shell(`redis-cli -p ${master.slice(-4)} SET hello-redis my-value NX PX 30000`), 'OK')

  await n2.stop('SIGKILL')
  await network.shell('holdfast acquire kept --ttl 1h --owner the-laptop')
  const again = await start('n2')
  await until('n2 is back', () => checkHealth(again))
  t.match(await again.shell('holdfast show kept'), 'the-laptop')
  for (const node of [n1, again, n3]) t.equal(await node.stop('SIGTERM'), 0, 'the first process stops in order')
})
