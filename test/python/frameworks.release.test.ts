// Tests the Python client inside real frameworks and runtimes.
import t from 'tap'
import type { Test } from 'tap'
import { call } from '../support/processes/http-client.ts'
import { freePort, ProcessCluster } from '../support/processes/process-cluster.ts'
import { FaultProxy } from '../support/proxies/fault-proxy.ts'
import { free, operatorAt, pythons, startPython } from './python.ts'
import { startSecureNode } from './secure-node.ts'
import { checkThreadCases, poolCases, standardCases } from './thread-cases.ts'

t.setTimeout(300_000)
t.jobs = 3

const { url, place } = (await ProcessCluster.start(t, 1)).node('n1')
const operator = operatorAt(url)
// gevent also replaces the `ssl` module.
const secure = await startSecureNode(t)
const python = (t: Test, program: string) =>
  startPython(t, program, { python: pythons.newest, env: { HOLDFAST_ENDPOINTS: url } })

t.test('the revoked lock of a FastAPI dependency passes on when its `def` endpoint has ended', async (t) => {
  const port = await freePort()
  const program = python(
    t,
    `
import fastapi, uvicorn
app, client = fastapi.FastAPI(), holdfast.AsyncClient()
async def locked():
    async with client.lock("fastapi") as lock: yield lock
@app.post("/")
def endpoint(lock = fastapi.Depends(locked)): input(f"{lock.token}\\n")
uvicorn.run(app, host="127.0.0.1", port=${port}, access_log=False)`,
  )
  await program.logged(/Uvicorn running/)
  const response = call(`http://127.0.0.1:${port}/`)
  const token = Number(await program.line())
  await operator.send('revoke', 'fastapi')
  t.equal((await response).status, 500)
  t.match((await operator.inspect('fastapi')).holders, [{ token }])
  program.resume()
  await operator.send('acquire', 'fastapi', { waitMs: 50_000 })
  t.match((await operator.send('check', 'fastapi', { token })).body, { actualEndedBy: 'released' })
})

for (const run of ['asyncio.run', 'uvloop.run'])
  t.test(`under ${run}, a stopped block waits for the pools of frameworks`, (t) =>
    checkThreadCases(
      t,
      [
        ...standardCases,
        ...poolCases('AnyIO', (work) => `anyio.to_thread.run_sync(${work})`),
        ...poolCases('Starlette', (work) => `starlette.concurrency.run_in_threadpool(${work})`),
        ...poolCases('asgiref', (work) => `asgiref.sync.sync_to_async(${work})()`),
      ],
      { python: pythons.newest, url, run, imports: 'import anyio, asgiref.sync, starlette.concurrency, uvloop' },
    ),
  )

t.test('a program that exits after a cancel scope of AnyIO still releases its lock', async (t) => {
  await using proxy = await FaultProxy.to({ host: '127.0.0.1', port: place.httpPort })
  proxy.forth = { kind: 'delay', ms: 500 }
  const source = `
import anyio
async def main():
    with anyio.CancelScope() as scope:
        async with holdfast.AsyncClient("${proxy.url}") as client, client.lock("anyio", ttl=600):
            scope.cancel()
            await anyio.sleep_forever()
anyio.run(main)`
  await python(t, source).rest()
  t.match(await operator.inspect('anyio'), free)
})

t.test('a Click command completes a run, or the client says why it has not', async (t) => {
  const program = python(
    t,
    `
import click
@click.command()
def send(): print("sent")
for mode in True, False, False:
    with report(): holdfast.Client().once("click", "only", lambda lock: send([], standalone_mode=mode))`,
  )
  t.same(await program.rest(), ['sent', 'SystemExit', 'sent', 'ok', 'ok'])
  t.equal(program.log().match(/run 'only' of job 'click' is not done.*standalone_mode=False/g)?.length, 1)
})

t.test('decorated FastAPI endpoints keep their parameters', async (t) => {
  const port = await freePort()
  const program = python(
    t,
    `
import fastapi, uvicorn
app, blocking, client = fastapi.FastAPI(), holdfast.Client(), holdfast.AsyncClient()
@app.post("/def")
@blocking.lock("def")
def one(count: int): return [count, blocking.current_lock().name]
@app.post("/async")
@client.lock("async")
async def other(count: int): return [count, client.current_lock().name]
uvicorn.run(app, host="127.0.0.1", port=${port})`,
  )
  await program.logged(/Uvicorn running/)
  for (const name of ['def', 'async', 'async'])
    t.strictSame((await call(`http://127.0.0.1:${port}/${name}?count=3`)).body, [3, name])
})

for (const worker of ['sync', 'gevent'])
  t.test(`a ${worker} worker of Gunicorn uses a client that took a lock while preloading`, async (t) => {
    const address = `127.0.0.1:${await freePort()}`
    const source = `
from gunicorn.app.wsgiapp import run
client = holdfast.Client()
with client.lock("billing/migration"): pass
def app(environment, respond):
    with client.lock("billing/request") as lock: respond("200 OK", [])
    return [lock.name.encode()]
sys.argv[1:] = "--preload --worker-class ${worker} --bind ${address} __main__:app".split()
run()`
    const program = startPython(t, source, {
      python: pythons.newest,
      env: { HOLDFAST_KEY: secure.key, HOME: secure.file(''), ...secure.env },
    })
    await program.logged(/Booting worker/)
    t.match(await call(`http://${address}/`), { status: 200, text: 'billing/request' })
    program.child.kill('SIGTERM')
    await program.logged(/Shutting down/)
  })
