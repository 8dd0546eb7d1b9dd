// At a terminal, `holdfast run` cannot signal the command's process group, so it must outrun a command that keeps forking.
import t from 'tap'
import { ProcessCluster } from '../../../support/processes/process-cluster.ts'
import { Script } from './shell.ts'

const { url } = (await ProcessCluster.start(t, 1)).node('n1')

// Each process forks and exits. The 50th signals `run`, and the chain ends by itself if it is not killed.
const forkChain = `
  $SIG{TERM} = 'IGNORE';
  my $run = getppid;
  for my $link (1 .. 10000) {
    last if time - $^T > 30;
    POSIX::_exit(0) if fork;
    kill $ARGV[0], $run if $link == 50;
  }
  print "escaped\\n"`

for (const signal of ['KILL', 'TERM'])
  t.test(`if run gets SIG${signal} at a terminal, a fork chain is killed, and its job goes on`, async (t) => {
    const setting = { tool: 'run', shell: 'bash', hasTerminal: true, url } as const
    const job = `FLAGS='--grace 1ms' lock a perl -MPOSIX chain ${signal} | { cat; echo continued; }`
    const script = new Script(t, setting, `cat >chain <<'END'${forkChain}\nEND\n${job}`)
    t.equal(await script.outcome(), 'continued, exit 0')
  })
