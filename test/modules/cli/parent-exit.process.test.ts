// npx exits without forwarding signals. The fake npx here has the same process title as the real one.
import t from 'tap'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { isAlive, isFree, pidIn, program } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

const cluster = await ProcessCluster.start(t, 1)
const { url } = cluster.node('n1')

t.test('run ends together with the npx that started it', async (t) => {
  const file = `${temporaryDirectory(t)}/command`
  const shell = `'${process.execPath}' '${program}' run npx -- sh -c 'echo $$ > ${file}; exec sleep 1000'; exit $?`
  const npx = `
    process.title = 'npm exec holdfast run npx'
    require('node:child_process').spawn('sh', ['-c', process.argv[1]])`
  const parent = spawnForTest(process.execPath, ['-e', npx, shell, ' '.repeat(40)], {
    env: { ...process.env, HOLDFAST_ENDPOINTS: url, npm_command: 'exec' },
  })
  const command = await pidIn(file)
  t.teardown(() => isAlive(command) && process.kill(command, 'SIGKILL'))
  parent.kill('SIGTERM')
  await until('the lock is free', async () => await isFree(url, 'npx'))
  t.notOk(isAlive(command))
})
