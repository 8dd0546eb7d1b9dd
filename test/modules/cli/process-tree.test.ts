// Tests which processes count as part of a command, using a temporary directory as a fake /proc.
import { appendFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { ProcFs } from '../../../src/cli/supervise/procfs.ts'
import { markAsLimit, ProcessTree, sendSignal } from '../../../src/cli/supervise/process-tree.ts'
import { readMessage, writeMessage } from '../../../src/cli/supervise/watchdog-messages.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const mark = 'a'.repeat(32)
const leader = 100
const ownSession = { pid: leader, startedAt: 5, sharedSession: null }
const exiting = 0x4

interface FakeProcess {
  readonly pid: number
  readonly session: number
  readonly parent?: number
  readonly name?: string
  readonly lockLimit?: string
  readonly startedAt?: number
  readonly state?: string
  readonly threads?: number
  /** The kernel's `PF_` flags. */
  readonly flags?: number
  /** Null while the process is in `exec`. */
  readonly environment?: string | null
}

/** Creates a fake /proc in which the test starts and ends processes. */
function system(t: Test, { mountOptions = 'rw' } = {}) {
  const folder = temporaryDirectory(t)
  mkdirSync(join(folder, 'self'))
  writeFileSync(join(folder, 'self/mounts'), `proc /proc proc ${mountOptions} 0 0\n`)
  /** The group of every process that exists, whether /proc shows it or not. */
  const groups = new Map<number, number>()
  const processes = new ProcFs(folder)
  processes.exists = (target) => groups.has(target) || [...groups.values()].includes(-target)
  const unlist = (pid: number): void => rmSync(join(folder, String(pid)), { recursive: true, force: true })
  return {
    /** The pids are invented, so no signal may really be sent. */
    sent: t.capture(process, 'kill', () => true),
    processes,
    start({
      pid,
      session,
      parent = 1,
      name = 'a) b (c',
      lockLimit = 'unlimited',
      startedAt = 5,
      state = 'S',
      threads = 1,
      flags = 0,
      environment = 'A=b\0',
    }: FakeProcess): void {
      groups.set(pid, session)
      const home = join(folder, String(pid))
      mkdirSync(join(home, 'task', String(pid + 1)), { recursive: true })
      const fields = [
        parent,
        session,
        session,
        0,
        -1,
        flags,
        0,
        0,
        0,
        0,
        0,
        0,
        0,
        0,
        20,
        0,
        threads,
        0,
        startedAt,
        0,
        0,
        0,
      ]
      const [code, from, to] = environment === null ? [0, 0, 0] : [4096, 9000, 9000 + environment.length]
      fields.push(code, ...Array<number>(23).fill(0), from, to, 0)
      writeFileSync(join(home, 'stat'), `${pid} (${name}) ${state} ${fields.join(' ')}\n`)
      writeFileSync(join(folder, 'loadavg'), `0.00 0.00 0.00 1/99 ${pid}\n`)
      writeFileSync(join(home, 'limits'), `Max file locks   ${lockLimit}   unlimited   locks\n`)
      writeFileSync(join(home, 'environ'), state === 'Z' ? '' : (environment ?? ''))
      writeFileSync(join(home, 'task', String(pid + 1), 'environ'), environment ?? '')
    },
    /** Makes the process's environment unreadable, like that of another user's process. */
    hide: (pid: number): void => rmSync(join(folder, String(pid), 'environ')),
    /** Starts a process that /proc omits, or turns a visible process into one. Only a visible parent may be given. */
    startHidden({ pid, session, parent }: Pick<FakeProcess, 'pid' | 'session' | 'parent'>): void {
      groups.set(pid, session)
      unlist(pid)
      if (parent !== undefined) appendFileSync(join(folder, `${parent}/task/${parent + 1}/children`), `${pid} `)
    },
    end(pid: number): void {
      groups.delete(pid)
      unlist(pid)
    },
  }
}

const pidsOf = (tree: ProcessTree): readonly number[] =>
  tree
    .scan()
    .map(({ pid }) => pid)
    .sort((a, b) => a - b)

t.test('a process belongs to the command by its session, or by the mark in its environment', async (t) => {
  const { processes, start } = system(t)
  const tree = new ProcessTree(mark, processes)
  start({ pid: leader, session: leader })
  tree.started(ownSession)
  start({ pid: 101, session: leader, environment: '' })
  start({ pid: 102, session: 102, environment: `HOLDFAST_RUN=${mark}\0` })
  start({ pid: 103, session: 103 })
  start({ pid: 104, session: leader, state: 'Z' })
  t.same(pidsOf(tree), [leader, 101, 102])
})

t.test('a process in a container has session 0 if it was started from outside', async (t) => {
  const { processes, start } = system(t)
  start({ pid: 102, session: 0, environment: `HOLDFAST_RUN=${mark}\0` })
  t.same(pidsOf(new ProcessTree(mark, processes)), [102])
})

t.test('kernel threads are not mistaken for starting processes, although their environment is empty', async (t) => {
  const { processes, start } = system(t)
  start({ pid: 2, session: 0, flags: 0x00208040, environment: null })
  const tree = new ProcessTree(mark, processes)
  t.same(pidsOf(tree), [])
  t.ok(tree.isGone, 'one scan is enough')
})

t.test('a process whose main thread has exited is alive while its other threads run', async (t) => {
  const { processes, start } = system(t)
  start({ pid: 102, session: 102, state: 'Z', threads: 2, environment: `HOLDFAST_RUN=${mark}\0` })
  t.same(pidsOf(new ProcessTree(mark, processes)), [102])
})

t.test('a process that was found stays tracked after it overwrites its environment', async (t) => {
  const { processes, start } = system(t)
  const tree = new ProcessTree(mark, processes)
  start({ pid: 102, session: 102, environment: `HOLDFAST_RUN=${mark}\0` })
  t.same(pidsOf(tree), [102])
  start({ pid: 102, session: 102, environment: 'worker' })
  t.same(pidsOf(tree), [102])
  start({ pid: 102, session: 102, environment: 'worker', startedAt: 9 })
  t.same(pidsOf(tree), [], 'another process with its id')
})

t.test("a session that reuses the pid of an exited command is not mistaken for the command's session", async (t) => {
  const { processes, start, end, sent } = system(t)
  const tree = new ProcessTree(mark, processes)
  start({ pid: leader, session: leader })
  tree.started(ownSession)
  start({ pid: 101, session: leader })
  start({ pid: 102, session: 102, environment: `HOLDFAST_RUN=${mark}\0` })
  end(leader)
  tree.leaderReaped()
  t.same(pidsOf(tree), [101, 102])
  // Every scan still finds a process of the session that the previous scan found.
  start({ pid: 105, session: leader, startedAt: 7 })
  t.same(pidsOf(tree), [101, 102, 105])
  end(101)
  t.same(pidsOf(tree), [102, 105])
  end(105)
  start({ pid: leader, session: leader, startedAt: 9 })
  start({ pid: 106, session: leader, startedAt: 9 })
  t.same(pidsOf(tree), [102])
  tree.kill()
  t.same(sent.args(), [[-102, 'SIGKILL']], 'nor is its group signaled')
})

t.test('the pid of a command may already be reused at the first scan after its exit', async (t) => {
  const { processes, start, end } = system(t)
  const tree = new ProcessTree(mark, processes)
  start({ pid: leader, session: leader })
  tree.started(ownSession)
  end(leader)
  start({ pid: leader, session: leader, startedAt: 9 })
  tree.leaderReaped()
  t.same(pidsOf(tree), [])
})

t.test('one scan proves that the command is gone, despite foreign processes of all kinds', async (t) => {
  const { processes, start, hide } = system(t)
  start({ pid: 103, session: 103 })
  start({ pid: 104, session: 104, environment: '' })
  start({ pid: 105, session: 105, state: 'Z', flags: exiting })
  start({ pid: 106, session: 106 })
  hide(106)
  const tree = new ProcessTree(mark, processes)
  t.same(pidsOf(tree), [])
  t.ok(tree.isGone)
})

/** The ways in which a process of a fork chain can exit between the /proc listing and its inspection. */
const endings: Record<string, (world: ReturnType<typeof system>, pid: number) => void> = {
  'is gone': ({ end }, pid) => end(pid),
  'is dead': ({ start }, pid) => start({ pid, session: 102, state: 'Z', flags: exiting }),
  'has lost its environment': ({ start }, pid) => start({ pid, session: 102, flags: exiting, environment: null }),
  'has given its files to root': ({ start, hide }, pid) => {
    start({ pid, session: 102, flags: exiting, environment: null })
    hide(pid)
  },
}

for (const [what, ending] of Object.entries(endings))
  t.test(`a fork chain is not considered gone when each of its processes ${what} before it is inspected`, async (t) => {
    const world = system(t)
    const { processes, start, end } = world
    const list = processes.ids.bind(processes)
    let last = 102
    start({ pid: last, session: 102, environment: `HOLDFAST_RUN=${mark}\0` })
    processes.ids = () => {
      for (const pid of list()) if (pid < last - 1) end(pid)
      const listed = list()
      if (last === 200) return listed
      start({ pid: last + 1, session: 102, environment: `HOLDFAST_RUN=${mark}\0` })
      ending(world, last++)
      return listed
    }
    const tree = new ProcessTree(mark, processes)
    let found: readonly number[] = []
    while (!tree.isGone && found.length === 0) found = pidsOf(tree)
    t.same(found, [200])
  })

t.test('at a terminal, a fork chain that outruns every listing is found and killed, and no bystander', async (t) => {
  const { processes, start, end } = system(t)
  const link = { session: 50, lockLimit: markAsLimit(mark) }
  let head = 200
  const hop = (): void => {
    end(head)
    head += 2
    start({ pid: head, ...link })
    start({ pid: head + 1, session: 50 })
  }
  start({ pid: head, ...link })
  const list = processes.ids.bind(processes)
  processes.ids = () => {
    const listed = list()
    hop()
    return listed
  }
  const tree = new ProcessTree(mark, processes)
  tree.started({ ...ownSession, sharedSession: 50 })
  t.same(pidsOf(tree), [head])

  const targets: number[] = []
  // The first three signals arrive after their target has forked.
  process.kill = (pid) => {
    if (targets.push(pid) <= 3) hop()
    return true
  }
  tree.kill()
  t.same(targets, [head - 6, head - 4, head - 2, head])
})

t.test('leftover processes in the group of a command are signaled as a group, so that no fork escapes', async (t) => {
  const { processes, start, end, sent } = system(t)
  const tree = new ProcessTree(mark, processes)
  start({ pid: leader, session: leader })
  tree.started(ownSession)
  end(leader)
  tree.leaderReaped()
  const environment = `HOLDFAST_RUN=${mark}\0`
  start({ pid: 101, session: leader, environment })
  start({ pid: 102, session: leader, environment })
  start({ pid: 103, session: 103, environment })
  tree.kill()
  t.same(sent.args(), [
    [-leader, 'SIGKILL'],
    [-103, 'SIGKILL'],
  ])
})

t.test('a process is found that got a low pid while /proc was being listed', async (t) => {
  const { processes, start } = system(t)
  const list = processes.ids.bind(processes)
  processes.ids = () => {
    const listed = list()
    start({ pid: 3, session: 102, environment: `HOLDFAST_RUN=${mark}\0` })
    return listed
  }
  t.same(pidsOf(new ProcessTree(mark, processes)), [3])
})

t.test('a process in exec may belong to the command, but is not waited for indefinitely', async (t) => {
  const { processes, start } = system(t)
  start({ pid: 102, session: 102, environment: null })
  const tree = new ProcessTree(mark, processes)
  for (let scans = 1; scans < 100; scans++) tree.scan()
  t.notOk(tree.isGone)
  tree.scan()
  t.ok(tree.isGone)
  start({ pid: 102, session: 102, environment: `HOLDFAST_RUN=${mark}\0` })
  t.same(pidsOf(tree), [102])
})

t.test(
  'a job under su belongs to the command by its parent, and its orphans by the session that it created',
  async (t) => {
    const { processes, start, end } = system(t)
    const tree = new ProcessTree(mark, processes)
    start({ pid: leader, session: leader })
    tree.started(ownSession)
    start({ pid: 101, session: 101, parent: leader })
    start({ pid: 102, session: 101 })
    start({ pid: 103, session: 103, parent: 102 })
    start({ pid: 104, session: 104 })
    tree.track()
    end(leader)
    end(101)
    tree.leaderReaped()
    t.same(pidsOf(tree), [102, 103])
    end(102)
    start({ pid: 105, session: 101, startedAt: 9 })
    t.same(pidsOf(tree), [103], 'the id of a session that may have been empty is not trusted')
  },
)

t.test('a process is foreign if it is older than the command, or than its supposed parent', async (t) => {
  const { processes, start } = system(t)
  const tree = new ProcessTree(mark, processes)
  tree.started(ownSession)
  start({ pid: 90, session: 90, startedAt: 4, environment: `HOLDFAST_RUN=${mark}\0` })
  start({ pid: 101, session: leader, startedAt: 9 })
  start({ pid: 102, session: 102, parent: 101, startedAt: 8 })
  t.same(pidsOf(tree), [101])
})

t.test(
  'in a session that the command did not create, only its own processes are signaled, never a group',
  async (t) => {
    const { processes, start, sent } = system(t)
    const tree = new ProcessTree(mark, processes)
    start({ pid: 50, session: 50 })
    start({ pid: leader, session: 50 })
    tree.started({ ...ownSession, sharedSession: 50 })
    start({ pid: 101, session: 50, lockLimit: markAsLimit(mark) })
    start({ pid: 102, session: 50, lockLimit: markAsLimit('b'.repeat(32)) })
    start({ pid: 103, session: 50, parent: 50 })
    start({ pid: 104, session: 60, environment: `HOLDFAST_RUN=${mark}\0` })
    start({ pid: 105, session: 60 })
    tree.kill()
    t.same(
      sent.args(),
      [leader, 101, 104].map((pid) => [pid, 'SIGKILL']),
    )
  },
)

t.test("a watchdog that starts late does not signal a process that has reused the command's pid", async (t) => {
  const { processes, start, sent } = system(t)
  start({ pid: leader, session: leader, startedAt: 9 })
  const tree = new ProcessTree(mark, processes)
  tree.started(ownSession)
  tree.kill()
  t.same(sent.args(), [])
})

t.test('no signal is sent to init, to the own process group or to all processes', async (t) => {
  const { sent } = system(t)
  for (const target of [1, 0, -1]) sendSignal(target, 0)
  t.same(sent.args(), [])
})

t.test('the processes under a nested run are recognized, and its watchdog is spared', async (t) => {
  const { processes, start } = system(t)
  const tree = new ProcessTree(mark, processes)
  start({ pid: leader, session: leader })
  tree.started(ownSession)
  start({ pid: 101, session: 101, parent: leader, name: 'holdfast watchd' })
  start({ pid: 102, session: 102, parent: leader })
  start({ pid: 103, session: 102, parent: 102 })
  start({ pid: 104, session: 102, environment: `HOLDFAST_RUN=${mark}:${'b'.repeat(32)}\0` })
  t.same(pidsOf(tree), [leader, 102, 103, 104])
  t.same(
    tree.scan().flatMap((member) => (tree.isNested(member) ? [] : member.pid)),
    [leader],
  )
})

t.test(
  'only a process without the session, the mark and a parent in the command is disowned as a daemon',
  async (t) => {
    const { processes, start, end } = system(t)
    const tree = new ProcessTree(mark, processes)
    start({ pid: leader, session: leader })
    tree.started(ownSession)
    start({ pid: 101, session: 101, parent: leader })
    start({ pid: 102, session: leader })
    start({ pid: 103, session: 103, parent: 102 })
    start({ pid: 104, session: 104, environment: `HOLDFAST_RUN=${mark}\0` })
    tree.track()
    end(leader)
    tree.leaderReaped()
    t.same(
      tree.disownDaemons().map(({ pid }) => pid),
      [101],
    )
    t.same(pidsOf(tree), [102, 103, 104])
  },
)

t.test('without /proc, the process group of the command is signaled', async (t) => {
  const { sent } = system(t)
  const tree = new ProcessTree(mark, null)
  tree.started(ownSession)
  tree.signal(tree.scan(), 'SIGTERM')
  t.same(sent.args(), [
    [-leader, 0],
    [-leader, 'SIGTERM'],
  ])
})

t.test('a shell is killed before its children, so that it cannot start its next step', async (t) => {
  const { processes, start, sent } = system(t)
  const tree = new ProcessTree(mark, processes)
  start({ pid: leader, session: 50 })
  tree.started({ ...ownSession, sharedSession: 50 })
  start({ pid: 101, session: 50, parent: leader })
  start({ pid: 7, session: 50, parent: 101, startedAt: 6 })
  tree.kill()
  t.same(
    sent.args().map(([pid]) => pid),
    [leader, 101, 7],
  )
})

const hidepid = { mountOptions: 'rw,relatime,hidepid=invisible' }

for (const sharedSession of [null, 50])
  for (const startedAt of [0, 5]) {
    const where = sharedSession === null ? 'without a terminal' : 'at a terminal'
    const when = startedAt === 0 ? 'from its start' : 'after its start'
    t.test(`${where}, a command that /proc hides ${when} is signaled, and is not gone until it exits`, async (t) => {
      const { processes, startHidden, end, sent } = system(t)
      startHidden({ pid: leader, session: sharedSession ?? leader })
      const tree = new ProcessTree(mark, processes)
      tree.started({ pid: leader, startedAt, sharedSession })
      const target = sharedSession === null ? -leader : leader
      tree.signal(tree.scan(), 'SIGTERM')
      t.same(sent.args(), [[target, 'SIGTERM']])
      // The watchdog assumes this as soon as `run` is gone.
      tree.leaderReaped()
      tree.kill()
      t.same(sent.args()[0], [target, 'SIGKILL'])
      t.notOk(tree.isGone)
      t.equal(tree.mayBeIncomplete, sharedSession !== null)
      end(leader)
      t.same(pidsOf(tree), [])
      t.ok(tree.isGone)
    })
  }

t.test('a hidden command keeps its children, and stays a member when it becomes visible', async (t) => {
  const { processes, start, startHidden } = system(t, hidepid)
  startHidden({ pid: leader, session: 50 })
  const tree = new ProcessTree(mark, processes)
  tree.started({ pid: leader, startedAt: 0, sharedSession: 50 })
  start({ pid: 101, session: 50, parent: leader })
  t.same(pidsOf(tree), [leader, 101])
  start({ pid: leader, session: 50 })
  t.same(pidsOf(tree), [leader, 101])
})

t.test('a hidden child is killed after its shell and outlives it as a member, unlike a hidden bystander', async (t) => {
  const { processes, start, startHidden, end, sent } = system(t, hidepid)
  start({ pid: 50, session: 50 })
  start({ pid: leader, session: 50 })
  startHidden({ pid: 101, session: 50, parent: leader })
  startHidden({ pid: 102, session: 50, parent: 50 })
  const tree = new ProcessTree(mark, processes)
  tree.started({ ...ownSession, sharedSession: 50 })
  tree.kill()
  t.same([...new Set(sent.args().map(([pid]) => pid))], [leader, 101])
  end(leader)
  tree.leaderReaped()
  t.same(pidsOf(tree), [101])
  end(101)
  t.same(pidsOf(tree), [])
})

t.test("a hidden orphan that was never seen is found by the command's group", async (t) => {
  const { processes, start, startHidden, end, sent } = system(t, hidepid)
  const tree = new ProcessTree(mark, processes)
  tree.started(ownSession)
  start({ pid: 101, session: leader })
  startHidden({ pid: 102, session: leader })
  tree.leaderReaped()
  t.same(pidsOf(tree), [101])
  end(101)
  tree.kill()
  t.same(sent.args()[0], [-leader, 'SIGKILL'])
  t.notOk(tree.isGone)
  end(102)
  t.same(pidsOf(tree), [])
  startHidden({ pid: leader, session: leader })
  t.same(pidsOf(tree), [], 'a later group with the same id is foreign')
})

t.test("a zombie in the command's group delays its end only with hidepid, and only until SIGKILL", async (t) => {
  for (const options of [{}, hidepid])
    t.test(options === hidepid ? 'with hidepid' : 'without hidepid', async (t) => {
      const { processes, start } = system(t, options)
      const tree = new ProcessTree(mark, processes)
      tree.started(ownSession)
      start({ pid: 101, session: leader, state: 'Z' })
      tree.leaderReaped()
      t.equal(tree.isGone, options !== hidepid)
      tree.kill()
      t.ok(tree.isGone)
    })
})

t.test('the watchdog adopts a daemon that only run has seen, but no process that has reused a pid', async (t) => {
  const { processes, start } = system(t)
  const ofRun = new ProcessTree(mark, processes)
  const ofWatchdog = new ProcessTree(mark, processes)
  start({ pid: leader, session: leader })
  for (const tree of [ofRun, ofWatchdog]) tree.started(ownSession)
  for (const pid of [110, 120]) start({ pid, session: pid, parent: leader })
  const message = readMessage(writeMessage({ kind: 'tracked', processes: ofRun.track() }).trimEnd())
  start({ pid: 110, session: 110 })
  start({ pid: 120, session: 120, startedAt: 9 })
  if (message?.kind === 'tracked') ofWatchdog.adopt(message.processes)
  t.same(pidsOf(ofWatchdog), [leader, 110])
})

t.test('trees that share a snapshot list /proc once, and inspect a foreign process once', async (t) => {
  const { processes, start } = system(t)
  start({ pid: 200, session: 200 })
  const listings = t.capture(ProcFs.prototype, 'ids', ProcFs.prototype.ids)
  const reads = t.capture(ProcFs.prototype, 'read', ProcFs.prototype.read)
  const environments = t.capture(ProcFs.prototype, 'environmentOf', ProcFs.prototype.environmentOf)
  const snapshot = processes.snapshot()
  for (const digit of 'abc') new ProcessTree(digit.repeat(32), processes).track(snapshot)
  t.same([listings().length, reads().length, environments().length], [1, 1, 1])
})
