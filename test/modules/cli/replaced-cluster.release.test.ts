// Tests commands that use the token of an enclosing `run` or `elect` after its cluster was replaced.
import t from 'tap'
import { startReplacedCluster } from '../../support/client/replaced-cluster.ts'
import { acquire, get } from '../../support/http/calling.ts'
import { environmentFor, holdfast, program } from '../../support/processes/command-line.ts'

t.test('a nested command uses the token of its enclosing command only in the cluster that issued it', async (t) => {
  const { url, currentUrl, current } = await startReplacedCluster(t)
  const { token } = (await acquire(current, 'x', { ttlMs: 600_000 })).body
  const other = (await acquire(current, 'y', { ttlMs: 600_000 })).body.token
  const script = `holdfast() { "$NODE" "$PROGRAM" "$@" >/dev/null; echo "$1 $?"; }
echo "token $HOLDFAST_TOKEN"
holdfast proclaim x "$HOLDFAST_TOKEN" ours
export HOLDFAST_ENDPOINTS=${currentUrl}
holdfast proclaim x "$HOLDFAST_TOKEN" theirs
holdfast renew x "$HOLDFAST_TOKEN"
holdfast revoke x --token "$HOLDFAST_TOKEN"
holdfast break x --token "$HOLDFAST_TOKEN"
holdfast release x "$HOLDFAST_TOKEN"
holdfast release y ${other} x "$HOLDFAST_TOKEN"
holdfast release y ${other}`
  const env = { ...environmentFor(url), NODE: process.execPath, PROGRAM: program }
  const { out } = await holdfast(t, ['elect', 'x', '--ttl', '10m', '--', 'sh', '-c', script], env)
  const rejected = ['proclaim', 'renew', 'revoke', 'break', 'release', 'release'].map((command) => `${command} 114`)
  t.same(out.trim().split('\n'), [`token ${token}`, 'proclaim 0', ...rejected, 'release 0'])
  const { body } = await get(current, '/v1/locks/x')
  t.match(body, { holders: [{ token }] })
  t.notMatch(JSON.stringify(body), 'theirs')
})
