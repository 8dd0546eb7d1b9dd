// Tests the Python client in programs that fork, also under gevent, whose threads survive a fork.
import t from 'tap'
import type { Test } from 'tap'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { free, operatorAt, startPython } from '../../support/toolchains/python.ts'

t.setTimeout(300_000)
t.jobs = 3

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const operator = operatorAt(url)
const python = (t: Test, program: string) =>
  startPython(t, `clock.stop()\nclient = holdfast.Client(ttl=600)\n${program}`, { env: { HOLDFAST_ENDPOINTS: url } })

t.test('a forked child uses the client, but neither releases nor renews the locks of its parent', async (t) => {
  const program = python(
    t,
    `
client.leader("warm connection")
with report(), client, client.lock("forked") as lock:
    if (child := os.fork()) == 0:
        with client.lock("child", owner=str(os.getpid())) as own: print(lock.remaining(), own.remaining() > 0)
    else:
        os.waitpid(child, 0)
        lock.check()
        print(lock.token)
        input()
        client.acquire("orphaned", ttl=2)
        clock.start()
        if os.fork() == 0: input()
        os._exit(0)`,
  )
  t.same([await program.line(), await program.line()], ['0.0 True', 'LockLost lock_lost'])
  const token = Number(await program.line())
  t.match((await operator.inspect('forked')).holders, [{ token }], 'the child has left the block and closed the client')
  const exited = new Promise((resolve) => program.child.once('exit', resolve))
  program.resume()
  await exited
  const next = await operator.send('acquire', 'orphaned', { waitMs: 60_000 })
  t.equal(next.status, 200, 'the lock expires although the second child is alive')
})

t.test('a process that exits hands over, and its child has no part in that', async (t) => {
  const program = startPython(
    t,
    `
import queue, warnings
warnings.simplefilter("ignore", DeprecationWarning)
client = holdfast.Client(ttl=600, timeout=600)
events = queue.SimpleQueue()
running = client.partitions("exit", 1, lambda lock: events.put(lock) or lock.lost.wait())
lock = events.get()
if os.fork() == 0:
    running.stop()
    print(running.wait(), lock.lost.is_set())
    os._exit(0)
os.wait()
holdfast._exit._GRACE = 600
print(client.inspect(lock.name).holders[0].token == lock.token, lock.lost.is_set())`,
    { env: { HOLDFAST_ENDPOINTS: url } },
  )
  t.same(await program.rest(), ['True True', 'True False'])
  t.match(await operator.inspect('exit/partitions/0'), free)
})

t.test('under gevent, a forked child does not renew the lock of its crashed parent', async (t) => {
  const source = `
from gevent import monkey, socket
monkey.patch_all()
clock.stop()
with holdfast.Client().lock("gevent", ttl=4):
    clock.start()
    if os.fork() == 0:
        print("forked")
        socket.wait_read(1, 50)  # until the test closes the socket
    os._exit(0)`
  const program = startPython(t, source, { env: { HOLDFAST_ENDPOINTS: url } })
  await program.line()
  t.match(await operator.send('acquire', 'gevent', { waitMs: 40_000 }), { status: 200 })
  program.child.stdout.destroy()
})

for (const [name, setup] of Object.entries({ threads: '', gevent: 'from gevent import monkey; monkey.patch_all()' })) {
  void t.test(`a child connects although all handshakes of its parent hang during the fork (${name})`, async (t) => {
    const source = `${setup}
clock.stop()
client = holdfast.Client()
hung = threading.Semaphore(0)
may_connect = threading.Event()
on_connect(lambda number, _: number < 4 and (hung.release(), may_connect.wait()))
leaders = []
calls = [threading.Thread(target=lambda: leaders.append(client.leader("hung"))) for _ in range(12)]
for call in calls: call.start()
for _ in range(4): hung.acquire()
if (child := os.fork()) == 0:
    print(client.leader("hung"))
    os._exit(0)
os.waitpid(child, 0)
may_connect.set()
while len(leaders) < 12: time.sleep(0.01)
print(set(leaders))
os._exit(0)`
    t.same(await startPython(t, source, { env: { HOLDFAST_ENDPOINTS: url } }).rest(), ['None', '{None}'])
  })
}

t.test('a child can exit although another thread was using the idle connections during the fork', async (t) => {
  const source = `
client.leader("idle connection")
mutex = client._process.transport.router.current._idle._changed
is_held = threading.Event()
def hold():
    with mutex:
        is_held.set()
        time.sleep(600)
threading.Thread(target=hold, daemon=True).start()
is_held.wait()
if os.fork() == 0:
    signal.alarm(30)
    sys.exit(0)
print(os.wait()[1])
os._exit(0)`
  t.same(await python(t, source).rest(), ['0'])
})
