// Compiles and runs the code of the recipes in the manual, with the client-only package.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import t from 'tap'
import type { Test } from 'tap'
import { dailyAt, minutesAgo } from '../../search/drill/times.ts'
import { clientTarball } from '../../support/projects.ts'
import { root } from '../../support/checkout.ts'
import { until } from '../../support/processes/process-cluster.ts'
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

t.test('NestJS runs a job on one replica, which finishes the run when it shuts down', async (t) => {
  const application = await compileRecipe(t, 'docs/guides/nestjs.md', {
    'write-report.ts': `import { once } from 'node:events'
      export async function writeReport({ signal }: { signal: AbortSignal }) {
        process.on('SIGTERM', logSignal)
        console.log('report started')
        await once(process.stdin, 'data')
        process.off('SIGTERM', logSignal)
        console.log(signal.aborted ? 'report interrupted' : 'report finished')
      }
      const logSignal = () => console.log('signaled')`,
  })
  const compiled = readFileSync(join(application.directory, 'reports.js'), 'utf8')
  application.write('reports.js', compiled.replace('30 2 * * *', dailyAt(minutesAgo(1))))
  const { client, variables } = await application.startCluster(t)
  const holder = application.start(['main.js'], variables)
  await until('the first replica works', async () => holder.output.out.includes('report started'))
  const standby = application.start(['main.js'], variables)
  await until('the other replica waits', async () => (await client.inspect('report')).queue.length === 1)
  for (const count of [1, 2]) {
    holder.child.kill('SIGTERM')
    await until('the signal has arrived', async () => holder.output.out.split('signaled').length > count)
  }
  holder.child.stdin.end('finish')
  t.match((await holder.exit).out, 'report finished')
  t.has(await client.runs('report'), [{ state: 'done', attempt: 1 }])
  standby.child.kill('SIGTERM')
  t.notMatch((await standby.exit).out, 'report started')
})

t.test('a bundled serverless handler survives a freeze, reports a busy lock or an outage, and exits', async (t) => {
  const application = await compileRecipe(t, 'docs/guides/serverless.md', {
    'ship.ts': `export function ship(_: { order: string; token: number }): void {}`,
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
    t.same([await invoke('17'), await invoke('busy')], ['204', '423'])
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
