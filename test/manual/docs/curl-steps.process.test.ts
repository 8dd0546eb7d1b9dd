// Tests how the example `curl` supervises its steps: with the tools of other distributions, in a pipeline and
// at a terminal. http-guide.process.test.ts has its calls.
import { execFileSync } from 'node:child_process'
import { symlinkSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { withSettings } from '../../search/drill/recipes.ts'
import { isAlive, pidIn, RunningProcess } from '../../support/processes/command-line.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { spawnOnTerminal } from '../../support/processes/terminal.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { openStep, programEndingWith, startScript } from './curl-program.ts'

async function startCluster(t: Test) {
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  const client = cluster.client()
  const directory = temporaryDirectory(t)
  const setUptime = (seconds: number): void =>
    writeFileSync(join(directory, 'uptime'), `${seconds}.00 0\n`, { flag: 'r+' })
  writeFileSync(join(directory, 'uptime'), '100.00 0\n')
  return {
    cluster,
    directory,
    setUptime,
    isHeld: async () => (await client.inspect('report')).holders.length > 0,
    /** The program with these lines as its steps, and with a clock that only `setUptime` moves. */
    programOf: (lines: string) =>
      withSettings(programEndingWith(cluster.endpoints, `cd ${directory}\n${lines}`), {
        '/proc/uptime': join(directory, 'uptime'),
      }),
  }
}

/** Returns a PATH in which these tools are those of a multi-call program. */
function pathWith(t: Test, program: string, tools: readonly string[]): string {
  const directory = temporaryDirectory(t)
  const file = execFileSync('sh', ['-c', `command -v ${program}`], { encoding: 'utf8' }).trim()
  for (const tool of tools) symlinkSync(file, join(directory, tool))
  return `${directory}${delimiter}${process.env['PATH']}`
}

const coreTools = ['cut', 'mktemp', 'od', 'rm', 'sleep', 'sort', 'tail', 'timeout', 'tr']

for (const [name, program, tools] of [
  ['GNU', 'true', []],
  ['BusyBox', 'busybox', [...coreTools, 'grep', 'sed', 'setsid']],
  ['uutils', 'coreutils', coreTools],
] as const)
  t.test(`with the tools of ${name}, all processes of a step are killed at its deadline`, async (t) => {
    const { directory, programOf, setUptime, isHeld } = await startCluster(t)
    // GNU's timeout moves its child to another process group.
    const job = `sh -c 'echo $$ >child; exec sleep 600' & timeout 600 sh -c 'echo $$ >nested; exec sleep 600'; echo late`
    writeFileSync(join(directory, 'job.sh'), job)
    const lines = 'step echo first\nstep sh job.sh\necho next'
    const script = startScript(t, programOf(lines), { PATH: pathWith(t, program, tools) })
    const pids = await Promise.all(['child', 'nested'].map((file) => pidIn(join(directory, file))))
    setUptime(129)
    t.match(await script.ended, { code: 137, out: /^first\n$/, err: /killing the step at its deadline: sh/ })
    t.same([pids.filter(isAlive), await isHeld()], [[], false])
  })

t.test('a step lasts until its background child has exited', async (t) => {
  const { programOf } = await startCluster(t)
  const step = `sh -c '{ while [ -e /proc/$$ ]; do sleep 0.1; done; sleep 1; echo child; } &'`
  t.same(await startScript(t, programOf(`step ${step}\necho next`)).ended, { code: 0, out: 'child\nnext\n', err: '' })
})

for (const [where, line] of [
  ['a pipeline', `step sh -c 'exit 3' | cat`],
  ['an assignment', `value=$(step sh -c 'exit 3')`],
])
  t.test(`a step that fails in ${where} ends the program`, async (t) => {
    const { programOf, isHeld } = await startCluster(t)
    t.same(await startScript(t, programOf(`${line}\necho next`)).ended, { code: 3, out: '', err: '' })
    t.notOk(await isHeld())
  })

t.test('a captured step ends the program if the lock was lost', async (t) => {
  const { cluster, programOf } = await startCluster(t)
  const script = startScript(t, programOf(`step ${openStep}\ncount=$(step echo 41)\necho "wrote $((count + 1))"`))
  await script.stepStarted()
  await cluster.breakLock('report')
  script.endStep()
  t.match(await script.ended, { code: 1, out: /^started\n$/, err: /^not renewed: 412/ })
})

t.test('the renewal of a piped step counts for later steps, and a missed deadline is final', async (t) => {
  const { programOf } = await startCluster(t)
  const after = (seconds: number, line: string): string => `echo '${seconds}.00 0' >uptime\n${line}`
  const lines = [after(120, 'step echo a | cat'), after(140, 'step echo b'), after(171, 'step echo c')].join('\n')
  t.match(await startScript(t, programOf(lines)).ended, { code: 1, out: /^a\nb\n$/, err: /^deadline passed/ })
})

function startAtTerminal(t: Test, program: string) {
  const child = spawnOnTerminal(['bash', '-c', program], {})
  t.teardown(() => void child.kill('SIGKILL'))
  return { script: new RunningProcess(child), type: (keys: string): void => void child.stdin.write(keys) }
}

t.test('at a terminal, a step reads its answer', async (t) => {
  const { programOf } = await startCluster(t)
  const { script, type } = startAtTerminal(
    t,
    programOf(`step sh -c 'echo continue?; read -r answer; echo "got $answer"'`),
  )
  await script.waitForOutput('continue')
  type('yes\n')
  t.match(await script.ended, { code: 0, out: /got yes/ })
})

for (const suffix of ['', ' | cat'])
  t.test(`after Ctrl-C, \`step ...${suffix}\` keeps the lock until it has ended`, async (t) => {
    const { cluster, directory, programOf, isHeld } = await startCluster(t)
    const inspect = `curl -sS ${cluster.endpoints[0]}/v1/locks/report >&2`
    const step = `sh -c 'echo $$ >pid; read -r _; sleep 1; ${inspect}'`
    const { script, type } = startAtTerminal(t, programOf(`step ${step}${suffix}\necho next`))
    await pidIn(join(directory, 'pid'))
    type('\u0003')
    await until('the terminal has sent the signal', async () => script.out.includes('^C'))
    type('\n')
    const { code, out } = await script.ended
    t.not(code, 0)
    t.match(out, /"holders":\[\{/)
    t.notMatch(out, /next/)
    t.notOk(await isHeld())
  })
