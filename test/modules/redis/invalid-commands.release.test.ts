// What each library does with a write that can never succeed. It must raise an error, of the class that it raises for
// `ERR`, and must neither retry nor reconnect.
import t from 'tap'
import { call } from '../../support/processes/http-client.ts'
import { stableLeader } from '../../support/processes/process-cluster.ts'
import type { Program } from './programs.ts'
import { prepareRedisCluster } from './real-cluster.ts'

t.setTimeout(300_000)

const { cluster, start, settled, run } = await prepareRedisCluster(t)
// The programs use the first node. Only the second accepts keys without a TTL.
for (const node of cluster.nodes)
  start(node, { ...stableLeader, ...(node.id !== 'n2' && { 'redis-require-ttl': 'true' }) })
await settled(t)

// Each program prints its connection's ID, the errors of an unknown command and of a key without a TTL, and the ID again.
const javascript = (connect: string, send: string) => `
const redis = ${connect}
for (const words of [['CLIENT', 'ID'], ['INCR', 'k'], ['SETNX', 'k', 'v'], ['CLIENT', 'ID']])
  console.log(await ${send}.catch((error) => error.constructor.name + ': ' + error.message))
process.exit()`
const python = `
from redis import Redis
redis = Redis(port=7301, host="127.0.0.1")
for words in ["CLIENT", "ID"], ["INCR", "k"], ["SETNX", "k", "v"], ["CLIENT", "ID"]:
    try: print(redis.execute_command(*words))
    except Exception as error: print(f"{type(error).__name__}: {error}")`
const ruby = `
require "redis"
redis = Redis.new(host: "127.0.0.1", port: 7301)
[%w[CLIENT ID], %w[INCR k], %w[SETNX k v], %w[CLIENT ID]].each do |words|
  puts redis.call(*words)
rescue => error
  puts "#{error.class}: #{error.message}"
end`
const predis = `
require 'Predis/autoload.php';
$redis = new Predis\\Client('tcp://127.0.0.1:7301');
foreach ([['CLIENT', 'ID'], ['INCR', 'k'], ['SETNX', 'k', 'v'], ['CLIENT', 'ID']] as $words) {
    try { echo $redis->executeCommand(new Predis\\Command\\RawCommand($words)), "\\n"; }
    catch (Exception $error) { echo get_class($error), ': ', $error->getMessage(), "\\n"; }
}`
const go = `
package main
import ("context"; "fmt"; "github.com/redis/go-redis/v9")
func main() {
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:7301"})
	for _, words := range [][]any{{"CLIENT", "ID"}, {"INCR", "k"}, {"SETNX", "k", "v"}, {"CLIENT", "ID"}} {
		if reply, err := client.Do(context.Background(), words...).Result(); err != nil {
			fmt.Printf("%T: %v\\n", err, err)
		} else {
			fmt.Println(reply)
		}
	}
}`
const java = (connect: string) => `
import java.util.List;
import java.util.concurrent.Callable;
public class Main {
  public static void main(String[] args) {
    ((ch.qos.logback.classic.LoggerContext) org.slf4j.LoggerFactory.getILoggerFactory()).stop();
    var redis = ${connect};
    for (var call : List.<Callable<?>>of(redis::clientId, () -> redis.incr("k"), () -> redis.setnx("k", "v"), redis::clientId))
      try { System.out.println(call.call()); } catch (Exception error) { System.out.println(error); }
    System.exit(0);
  }
}`

const libraries: Readonly<Record<string, Program>> = {
  ioredis: {
    language: 'js',
    text: javascript("new (await import('ioredis')).Redis(7301, '127.0.0.1')", 'redis.call(...words)'),
  },
  'node-redis': {
    language: 'js',
    text: javascript(
      "await (await import('redis')).createClient({ url: 'redis://127.0.0.1:7301' }).connect()",
      'redis.sendCommand(words)',
    ),
  },
  'redis-py': { language: 'python', text: python },
  'current redis-py': { language: 'currentPython', text: python },
  'redis-rb': { language: 'ruby', text: ruby },
  Predis: { language: 'php', text: predis },
  'go-redis': { language: 'go', text: go },
  Jedis: { language: 'java', text: java('new redis.clients.jedis.Jedis("127.0.0.1", 7301)') },
  Lettuce: {
    language: 'java',
    text: java('io.lettuce.core.RedisClient.create("redis://127.0.0.1:7301").connect().sync()'),
  },
}

async function transactionCount(): Promise<number> {
  const { text } = await call(`${cluster.nodes[0]?.url}/metrics`, { method: 'GET' })
  const counts = [...text.matchAll(/^\w+_total\{.*"key_transaction".*\} (\d+)$/gm)]
  return counts.reduce((sum, [, value]) => sum + Number(value), 0)
}

for (const [name, program] of Object.entries(libraries))
  t.test(`${name} raises its usual error for an invalid write, without a retry or a new connection`, async (t) => {
    const before = await transactionCount()
    const { output, errors } = await run(t, program).ended
    const [firstId, unknown = '', invalid = '', lastId] = output.split('\n')
    t.match(invalid, 'INVALID ttl: is required', errors)
    t.equal(invalid.split(': ')[0], unknown.split(': ')[0])
    t.equal(lastId, firstId)
    t.equal(await transactionCount(), before + 1)
  })

const laravel = (driver: string, port: number) => `
require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';
require 'Predis/autoload.php';
$redis = new Illuminate\\Redis\\RedisManager(null, '${driver}', ['default' => ['host' => '127.0.0.1', 'port' => ${port}]]);
$store = new Illuminate\\Cache\\RedisStore($redis);
function report($call) {
    try { echo json_encode($call()), "\\n"; } catch (Exception $error) { echo $error->getMessage(), "\\n"; }
}`

for (const driver of ['phpredis', 'predis'])
  t.test(`Laravel with ${driver} throws for a lock that can never be granted, but not for a busy one`, async (t) => {
    const text = `${laravel(driver, 7301)}
      foreach ([['job', 0], [str_repeat('x', 513), 60], ["a\\nb", 60], ["b\\xfcro", 60], ['${driver}', 600], ['${driver}', 600]] as $lock)
          report(fn () => $store->lock(...$lock)->get());`
    const { output } = await run(t, { language: 'php', text }).ended
    t.match(output.split('\n'), [/^INVALID ttl/, /^INVALID key/, /^INVALID key/, /^INVALID key/, 'true', 'false'])
  })

t.test('a script can refresh a lock without a TTL through phpredis, as Laravel 13 does', async (t) => {
  const text = `${laravel('phpredis', 7302)}
    $script = 'if redis.call("get", KEYS[1]) ~= ARGV[1] then return 0 end redis.call("persist", KEYS[1]) return 1';
    $lock = $store->lock('refreshed');
    $lock->get();
    foreach ([$lock->owner(), 'another owner'] as $owner) report(fn () => $redis->eval($script, 1, 'refreshed', $owner));`
  t.match(await run(t, { language: 'php', text }).ended, { output: /^1\n0$/ })
})
