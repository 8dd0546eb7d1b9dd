// Compiles and runs the code of the recipes in the manual, with the client-only package.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import t from 'tap'
import type { Test } from 'tap'
import { clientTarball } from '../package/projects.ts'
import { root } from '../support/compiled.ts'
import { until } from '../support/processes/process-cluster.ts'
import { Application } from './application.ts'

/** Compiles the page's TypeScript blocks, each of which starts with its file name, together with `others`. */
async function compileRecipe(t: Test, page: string, others: Readonly<Record<string, string>>): Promise<Application> {
  const application = new Application(t, clientTarball)
  const blocks = readFileSync(join(root, page), 'utf8').matchAll(/^```ts\n\/\/ (\S+)\n(.*?)^```$/gms)
  const sources = [...[...blocks].map(([, file = '', text = '']) => [file, text] as const), ...Object.entries(others)]
  const files = sources.map(([file, text]) => application.write(file, text))
  application.write('package.json', '{ "type": "module" }')
  const flags = '--strict --skipLibCheck --module nodenext --target es2022 --types node'.split(' ')
  const decorators = ['--experimentalDecorators', '--emitDecoratorMetadata']
  await application.run([join(root, 'node_modules/typescript/bin/tsc'), ...flags, ...decorators, ...files])
  return application
}

t.test('NestJS runs a cron method on one replica, and another takes over when that one shuts down', async (t) => {
  const application = await compileRecipe(t, 'docs/guides/nestjs.md', {
    'write-report.ts': `import { once } from 'node:events'
      export async function writeReport({ signal }: { hour: string; signal: AbortSignal; token: number }) {
        console.log('report started')
        if (process.env.IS_SLOW) await once(signal, 'abort')
      }`,
  })
  const { client, variables } = await application.startCluster(t)
  const startReplica = (more = {}) => application.start(['nest-replica.mjs'], { ...variables, ...more })
  const first = startReplica({ IS_SLOW: '1' })
  await until('the first replica works', async () => first.output.out.includes('report started'))
  const others = [startReplica(), startReplica()]
  await until('the other replicas wait', async () => (await client.inspect('report')).queue.length === 2)
  first.child.kill('SIGTERM')
  const exits = await Promise.all(others.map(({ exit }) => exit))
  t.has(exits, [{ code: 0 }, { code: 0 }])
  t.equal(exits.filter(({ out }) => out.includes('report started')).length, 1)
  t.has(await client.runs('report'), [{ state: 'done', attempt: 1 }], 'the orderly shutdown used no attempt')
})

t.test('a bundled serverless handler survives a freeze, reports a busy lock or an outage, and exits', async (t) => {
  const application = await compileRecipe(t, 'docs/guides/serverless.md', {
    'ship.ts': `export function ship(_: { order: string; token: number; signal: AbortSignal }): void {}`,
  })
  const { cluster, client, variables } = await application.startCluster(t)
  await client.acquire('orders/busy', { ttlMs: 600_000 })
  const start = async (format: 'cjs' | 'esm') => {
    const outfile = join(application.directory, format === 'cjs' ? 'bundle.cjs' : 'bundle.mjs')
    const entryPoints = [join(application.directory, 'serverless-runtime.mjs')]
    await build({ entryPoints, outfile, format, bundle: true, minify: true, platform: 'node' })
    const { child, exit } = application.start([outfile], variables)
    const invoke = async (order: string): Promise<string> => {
      child.stdin.write(`${order}\n`)
      return String(await once(child.stdout, 'data')).trim()
    }
    return { child, exit, invoke }
  }
  const runtimes = [await start('cjs'), await start('esm')]
  for (const { invoke, child } of runtimes) {
    t.same([await invoke('17'), await invoke('busy')], ['204', '409'])
    child.kill('SIGSTOP')
    t.has(await client.inspect('orders/17'), { holders: { length: 0 } }, 'the frozen process holds nothing')
  }
  // The restart breaks the connections of the frozen processes.
  await cluster.failover()
  for (const { invoke, child } of runtimes) {
    child.kill('SIGCONT')
    t.equal(await invoke('17'), '204')
  }
  await cluster.stop()
  const invokeAll = () => Promise.all(runtimes.map(({ invoke }) => invoke('17')))
  // A process may send its first request before it has read the close of its connection.
  for (const code of await invokeAll()) t.match(code, /^(unreachable|outcome_unknown)$/)
  t.same(await invokeAll(), ['unreachable', 'unreachable'])
  for (const { child, exit } of runtimes) {
    child.stdin.end()
    t.has(await exit, { code: 0 })
  }
})
