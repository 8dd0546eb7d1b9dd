// The scripts that differential.release.test.ts runs under both flock(1) and `holdfast run`, and the steps that other
// tests share.
import type { Test } from 'tap'
import { Script } from './shell.ts'
import type { Setting } from './shell.ts'

export interface Scenario {
  readonly title: string
  readonly script: string
  /** What the user does meanwhile. */
  readonly act?: (script: Script) => Promise<void>
  /** The outcome under flock. */
  readonly outcome: string
  /** The outcome under `run` if it differs. The title is then a row of the table in docs/reference/run.md. */
  readonly underRun?: string
  /** The shell matters only for signals, job control and its own syntax, so most scenarios run only in bash. */
  readonly only?: (setting: Omit<Setting, 'tool'>) => boolean
}

const inBash: Scenario['only'] = ({ shell }) => shell === 'bash'
const inBashWithoutTerminal: Scenario['only'] = ({ shell, hasTerminal }) => !hasTerminal && shell === 'bash'
const inBashAtTerminal: Scenario['only'] = ({ shell, hasTerminal }) => hasTerminal && shell === 'bash'

async function interrupt(script: Script): Promise<void> {
  await script.ready()
  script.interrupt()
}

/** Sends SIGWINCH along the same path as the signal under test. Once it has arrived, any duplicate has arrived too. */
export async function finishAfter(script: Script, signal: string): Promise<void> {
  await script.printed(`got ${signal}`)
  process.kill(await script.pidIn(script.tool === 'run' ? 'a.pid' : 'ready'), 'SIGWINCH')
  await script.printed('got WINCH')
  script.create('finish')
}

// `setsid --fork --wait env -i` does what `su -` does, and needs no root.
const withBystanders = `
  echo 'trap "" TERM; echo $$ >$1; exec ./await finish' >stubborn
  { await su; (sh stubborn bystander &); } &
  lock a sh -c '(env -i sh stubborn orphan &); setsid --fork --wait env -i sh -c "sh stubborn su; true"' | sh stubborn reader
  echo continued`

/** Starts a command with an orphan and a job under su, beside two other processes of the calling script. */
export async function startWithBystanders(t: Test, setting: Pick<Setting, 'hasTerminal' | 'url'>, flags: string) {
  const script = new Script(t, { tool: 'run', shell: 'bash', ...setting }, `export FLAGS='${flags}'${withBystanders}`)
  const pidsIn = (...files: string[]) => Promise.all(files.map((file) => script.pidIn(file)))
  const bystanders = await pidsIn('bystander', 'reader')
  const descendants = await pidsIn('orphan', 'su')
  return { script, run: await script.pidIn('a.pid'), bystanders, descendants }
}

/** Creates `ready` without a shell, which could lose a SIGINT that arrives while it starts a child. */
const idle = `perl -e 'open(my $f, ">", "ready"); select(undef, undef, undef, 0.05) while -e "main" && !-e "finish"'`

export const scenarios: readonly Scenario[] = [
  {
    title: 'arguments, stdin, stderr and the exit code pass through',
    script: `echo in | lock a sh -c 'cat; printf "[%s]\\n" "$@" >&2; exit 7' - '' 'a  b' --help 2>&1`,
    outcome: 'in, [], [a  b], [--help], exit 7',
    only: inBash,
  },
  {
    title: 'a command that interrupts itself does not stop the script',
    script: `lock a sh -c 'kill -INT $$'; echo $?`,
    outcome: '130, exit 0',
    only: inBash,
  },
  {
    title: 'Ctrl-C during the command stops a loop',
    script: `for stage in staging production; do echo $stage; lock a ${idle}; touch finish; done`,
    act: interrupt,
    outcome: 'staging, exit 130',
  },
  {
    title: 'Ctrl-C during the wait stops the script',
    script: `setsid -f lock a sh -c 'touch ready; await finish'; await ready; lock a echo started; echo continued`,
    act: async (script) => {
      await script.queued()
      script.interrupt()
      await script.ended()
      script.create('finish')
    },
    outcome: 'exit 130',
    only: inBash,
  },
  {
    title: 'Ctrl-C reaches the command of nested locks once',
    script: 'trap : INT; lock a lock b signals; true',
    act: async (script) => {
      await script.ready('b')
      await interrupt(script)
      await finishAfter(script, 'INT')
    },
    outcome: 'got INT, got WINCH, exit 0',
    only: inBash,
  },
  {
    title: 'a pipeline ends when its reader does, and its other processes are left alone',
    script: '{ lock a yes; echo $? >code; touch done; } | { head -1; exec <&-; await done; cat code; }',
    outcome: 'y, 141, exit 0',
    only: inBash,
  },
  {
    title: 'an output filter finishes, without a message for cron to mail, before the next holder starts',
    script: `lock a bash -c 'seq 1000 | tee >({ cat; sleep 1.5; } | gzip >dump.gz) >/dev/null' 2>err
      cat err
      lock a gzip -dc dump.gz | wc -l`,
    outcome: '1000, exit 0',
    only: inBash,
  },
  {
    title: 'a background job with a clean environment finishes before the next holder starts',
    script: `lock a sh -c 'env -i sh -c "sleep 0.3; echo job" & exit 3'; lock a echo next after $?`,
    outcome: 'job, next after 3, exit 0',
    only: inBash,
  },
  {
    title: 'the command reads a process substitution',
    script: 'lock a cat <(echo one) <(echo two)',
    outcome: 'one, two, exit 0',
    only: ({ shell, hasTerminal }) => (hasTerminal ? shell === 'zsh' : shell === 'bash'),
  },
  {
    title: 'the command inherits open descriptors, and no others',
    // flock itself uses descriptor 4, and the OpenSSL of some Node.js builds leaks /dev/urandom to every child.
    script: `echo secret >file
      lock a sh -c 'cat <&3 >&7; echo log >&9; for n in $(seq 5 30); do [ ! -e /dev/fd/$n ] || [ /dev/fd/$n -ef /dev/urandom ] || echo $n; done' 3<file 7>&1 9>log
      cat log`,
    outcome: 'secret, 7, 9, log, exit 0',
    only: inBash,
  },
  {
    title: 'a recursive make keeps its job server',
    script: `printf 'all:\\n\\t+lock a make one two\\none:\\n\\ttouch 1; await 2\\ntwo:\\n\\ttouch 2; await 1; echo parallel\\n' >Makefile
      make -s -j2 2>&1`,
    outcome: 'parallel, exit 0',
    only: inBashWithoutTerminal,
  },
  {
    title: 'nohup protects the command from a hangup',
    script: `trap : HUP; nohup lock a sh -c 'touch ready; await finish; kill -HUP $$; echo survived' 2>err`,
    act: async (script) => {
      await script.ready()
      process.kill(-(await script.pidIn('login.pid')), 'SIGHUP')
      script.create('finish')
    },
    outcome: 'survived, exit 0',
    only: ({ shell, hasTerminal }) => hasTerminal || shell !== 'dash',
  },
  {
    title: "a reload by SIGHUP spares a server's workers",
    script: `lock a sh -c '{ await finish; echo worker; } & exec signals'`,
    act: async (script) => {
      await script.ready()
      // flock forwards nothing, so its users signal the server itself.
      process.kill(await script.pidIn(script.tool === 'run' ? 'a.pid' : 'ready'), 'SIGHUP')
      await finishAfter(script, 'HUP')
    },
    outcome: 'got HUP, got WINCH, worker, exit 0',
    only: inBash,
  },
  {
    title: 'git prompts for a password on /dev/tty',
    script: `echo url=https://user@example.invalid | GIT_CONFIG_NOSYSTEM=1 lock a git credential fill | grep password`,
    act: async (script) => {
      await script.process.waitForOutput('Password for')
      script.type('secret\n')
    },
    outcome: 'password=secret, exit 0',
    only: inBashAtTerminal,
  },
  {
    title: 'a background job that reads the terminal is stopped until it is in the foreground',
    script: `set -m; lock a sh -c 'read line; echo job read $line' &
      until grep -q '^State:.T' /proc/$!/status; do sleep 0.05; done
      echo stopped; read line; echo shell read $line; fg >/dev/null`,
    act: async (script) => {
      await script.printed('stopped')
      script.type('one\ntwo\n')
    },
    outcome: 'stopped, shell read one, job read two, exit 0',
    only: ({ shell, hasTerminal }) => hasTerminal && shell !== 'zsh',
  },
  {
    title: 'Ctrl-Z suspends the job, and fg resumes it',
    script: `set -m; lock a ${idle}; echo suspended; touch finish; fg >/dev/null`,
    act: async (script) => {
      await script.ready()
      script.type('\u001a')
    },
    outcome: 'suspended, exit 0',
    only: ({ shell, hasTerminal }) => hasTerminal && shell !== 'zsh',
  },
  {
    title: 'The command handles Ctrl-C and exits with a code other than 130.',
    script: `lock a perl -e '$SIG{INT} = sub { exit 1 }; open(my $f, ">", "ready"); sleep 1 while -e "main"'; echo $?`,
    act: interrupt,
    outcome: 'exit 130',
    underRun: '1, exit 0',
    only: inBash,
  },
  {
    title: 'The command leaves a process running.',
    script: `FLAGS='--linger 100ms' lock a sh -c '{ await finish; echo alive; } &'; echo $?; touch finish`,
    outcome: '0, alive, exit 0',
    underRun: '0, exit 0',
    only: inBash,
  },
  {
    title: 'The caller ignores a signal.',
    script: `trap '' TERM; lock a sh -c 'kill -TERM $$'`,
    outcome: 'exit 0',
    underRun: 'exit 143',
    only: inBash,
  },
  {
    title: 'A real-time signal ends the command.',
    script: `lock a sh -c 'kill -40 $$'`,
    outcome: 'exit 168',
    underRun: 'exit 0',
    only: inBashWithoutTerminal,
  },
  {
    title: "The command changes the terminal's settings.",
    script: `lock a stty -echo; stty -a | grep -oE -- '-?echo\\b'`,
    outcome: '-echo, exit 0',
    underRun: 'echo, exit 0',
    only: inBashAtTerminal,
  },
]
