import t from 'tap'
import { formatAddress } from '../../../src/base/address.ts'
import { readConfig } from '../../../src/server/config.ts'

const least = ['--id', 'n1', '--members', 'n1=127.0.0.1:7201']
const configOf = (flags: string, environment = {}) =>
  readConfig([...least, ...flags.split(' ').filter(Boolean)], environment)

t.test('the Redis and Sentinel ports are off unless a flag or a variable enables them', async (t) => {
  t.match(configOf(''), { redis: null, requiresKeyTtl: false })
  t.equal(configOf('', { HOLDFAST_REDIS: '', HOLDFAST_REDIS_PORT: 'tcp://10.0.0.1:7300' }).redis, null)
  t.equal(configOf('--redis 127.0.0.1:7300').redis?.sentinel, null)
  const variables = { HOLDFAST_REDIS: 'a:1', HOLDFAST_SENTINEL: 'a:2', HOLDFAST_REDIS_REQUIRE_TTL: 'true' }
  t.match(configOf('', variables), {
    redis: { redis: { listen: { host: 'a', port: 1 } }, sentinel: { listen: { host: 'a', port: 2 } } },
    requiresKeyTtl: true,
  })
})

t.test('a port advertises its listen address, or the host by which clients know the node', async (t) => {
  const named = '--http 10.0.0.1:7100 --http-url http://locks1.example:7100'
  const cases = [
    ['', '127.0.0.1', '127.0.0.1'],
    ['--http 10.0.0.1:7100', '0.0.0.0', '10.0.0.1'],
    [named, '0.0.0.0', 'locks1.example'],
    [named, '[::]', 'locks1.example'],
    [named, '10.0.0.1', 'locks1.example'],
    [named, '10.9.9.1', '10.9.9.1'],
    ['--http [::]:7100 --http-url http://[fd00::1]:7100', '[::]', '[fd00::1]'],
  ]
  for (const [http, listen, host] of cases)
    t.same(advertised(`${http} --redis ${listen}:7300 --sentinel ${listen}:7400`), [`${host}:7300`, `${host}:7400`])
  const explicit = '--redis 0.0.0.0:7300 --redis-advertise a:1 --sentinel 0.0.0.0:7400 --sentinel-advertise b:2'
  t.same(advertised(explicit), ['a:1', 'b:2'])
})

t.test('an invalid Redis setting gets an error that names its flag', async (t) => {
  const cases = [
    ['--sentinel 127.0.0.1:7400', /^--sentinel needs --redis/],
    ['--redis redis://127.0.0.1:7300', /^--redis\b/],
    ['--redis 127.0.0.1:70000', /^--redis\b/],
    ['--redis a:1 --redis-advertise 0.0.0.0:7300', /^--redis-advertise: .*wildcard/],
    ['--redis a:1 --sentinel a:2 --sentinel-advertise [::]:7400', /^--sentinel-advertise: .*wildcard/],
  ] as const
  for (const [flags, message] of cases) t.throws(() => configOf(flags), { name: 'ConfigError', message }, flags)
})

function advertised(flags: string) {
  const ports = configOf(flags).redis
  return [ports?.redis, ports?.sentinel].map((port) => port && formatAddress(port.advertised))
}
