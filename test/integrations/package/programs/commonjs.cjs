// Loads all entry points with `require`, and says whether an `import` in the same process gets the same client.
const { LockClient } = require('holdfast')
const { memoryTokens } = require('holdfast/guard')
const { TestCluster } = require('holdfast/testing')

async function main() {
  const cluster = await TestCluster.start()
  const client = new LockClient({ endpoints: cluster.endpoints })
  const guard = memoryTokens()
  await client.withLock('report', async ({ token }) => guard.admit({ resource: 'report', token }))
  await client.close()
  await cluster.stop()
  const imported = await Promise.all([import('holdfast'), import('holdfast/client')])
  console.log(imported.every((module) => module.LockClient === LockClient) ? 'one client' : 'two clients')
}

main()
